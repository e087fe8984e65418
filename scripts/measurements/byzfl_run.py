"""Trains on Fashion-MNIST with ByzFL's clients, server, rule and attack, and the settings of images.yaml.

`python byzfl_run.py DATA SEED DIRECTORY` writes the accuracy to summary.json in the directory.
"""

import json
import runpy
import sys
from pathlib import Path

import torch
from byzfl_parts import byzfl_module
from pages import ROOT
from torch.utils.data import DataLoader, TensorDataset

STEPS = 500
WORKERS = 7
BYZANTINE = 2

byzfl = byzfl_module("fed_framework")
sys.path.append(str(ROOT / "Sources/Python"))
example = runpy.run_path(str(ROOT / "topologies/examples/images/images.py"))
data, seed, directory = sys.argv[1:]
torch.manual_seed(int(seed))


def examples(part):
    dataset = example["DATASETS"]["fashion-mnist"]
    return example["standardized"](dataset, *example["read"]("fashion-mnist", Path(data), part))


def learning_rate(step):
    """With the decay and the cooldown of ByzSGD, since ByzFL itself can only lower the rate in jumps."""
    return 0.5 / (1 + step / 60) * min(1, 2 * (STEPS - step) / STEPS)


model = {"model_name": "cnn_mnist", "device": "cpu"}
optimizer = {"optimizer_name": "SGD", "learning_rate": 0.5, "weight_decay": 1e-4}
schedule = {"milestones": [], "learning_rate_decay": 1.0}
rule = {
    "aggregator_info": {"name": "TrMean", "parameters": {"f": BYZANTINE}},
    "pre_agg_list": [{"name": "NNM", "parameters": {"f": BYZANTINE}}],
}
training = {"loss_name": "NLLLoss", "momentum": 0.9, "nb_labels": 10}
extras = {"LabelFlipping": False, "store_per_client_metrics": False}

images, labels = examples("train")
# As in ByzSGD, the attackers hold shares of the data, too.
shares = torch.randperm(len(labels)).chunk(WORKERS)[: WORKERS - BYZANTINE]
loaders = [DataLoader(TensorDataset(images[rows], labels[rows]), 32, shuffle=True, drop_last=True) for rows in shares]
clients = [
    byzfl.Client({**model, **optimizer, **schedule, **training, **extras, "training_dataloader": loader})
    for loader in loaders
]
test = DataLoader(TensorDataset(*examples("test")), 256)
server = byzfl.Server({**model, **optimizer, **schedule, **rule, "test_loader": test})
attack = {"name": "Optimal_InnerProductManipulation", "f": BYZANTINE, "parameters": {**rule, "f": BYZANTINE}}
attackers = byzfl.ByzantineClient(attack)

for step in range(STEPS):
    for client in clients:
        client.set_model_state(server.get_dict_parameters())
        client.compute_gradients()
        torch.nn.utils.clip_grad_norm_(client.model.parameters(), 2)
    honest = [client.get_flat_gradients_with_momentum() for client in clients]
    server.optimizer.param_groups[0]["lr"] = learning_rate(step)
    server.update_model_with_gradients(honest + attackers.apply_attack(honest))

Path(directory, "summary.json").write_text(json.dumps({"accuracy": server.compute_test_accuracy()}))
