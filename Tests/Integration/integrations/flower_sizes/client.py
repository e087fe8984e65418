import sys

import flwr
import task

flwr.client.start_client(server_address=sys.argv[1], client=task.Site(int(sys.argv[2])).to_client())
