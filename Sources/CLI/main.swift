// The executable `byzsgd`. Its commands are in ByzCommands, so that a `FederatedApp` has them, too.

import ByzCommands

RootCommand.main()
