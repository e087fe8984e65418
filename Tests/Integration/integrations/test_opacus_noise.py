"""Partners can read a program, and so know each seed in it."""

from pathlib import Path

from test_model_files import command

SCRIPT = """
import byzsgd, opacus, torch

model = torch.nn.Linear(2, 1)
run = byzsgd.join(model)
torch.manual_seed(0)
examples = torch.utils.data.TensorDataset(torch.zeros(64, 2), torch.arange(64.0)[:, None])
model, optimizer, loader = opacus.PrivacyEngine().make_private(
    module=model,
    optimizer=torch.optim.SGD(model.parameters(), 0.1),
    data_loader=torch.utils.data.DataLoader(examples, 32, generator=torch.Generator().manual_seed(0)),
    noise_multiplier=2,
    max_grad_norm=1,
    noise_generator=torch.Generator().manual_seed(0),
)
print(torch.rand(1), file=open(f"HOME/global-{run.worker.index}", "w"))
for _ in run.epochs(1, optimizer):
    torch.manual_seed(0)
    for x, y in run.loader(loader):
        optimizer.zero_grad()
        torch.nn.functional.mse_loss(model(x), y).backward()
        optimizer.step()
        # The inputs are 0, so this gradient is nothing but noise.
        noise = next(model.parameters()).grad.tolist()
        print(noise, y.flatten().tolist(), sep="\\n", file=open(f"HOME/drawn-{run.worker.index}", "w"))
        run.step()
"""


def test_no_seed_gives_the_noise_or_the_batches_of_opacus(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("script.py").write_text(SCRIPT.replace("HOME", str(tmp_path)))
    nodes = "servers: {count: 1}\nworkers: {count: 2, byzantine: 0}\n"
    Path("job.yaml").write_text("model: {python: script.py}\ntraining: {steps: 2}\n" + nodes)
    command("launch job.yaml")
    first, second = [Path(f"drawn-{worker}").read_text().splitlines() for worker in range(2)]
    assert first[0] != second[0] and first[1] != second[1]
    assert Path("global-0").read_text() != Path("global-1").read_text()
