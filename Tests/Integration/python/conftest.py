"""What all tests of the package need."""

import torch

# Tests fork this process, and a child hangs in PyTorch if its parent has computed with several threads.
torch.set_num_threads(1)
