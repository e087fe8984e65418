"""The CPU time and the memory of the example app; `compare-flower` starts this with the path of `byzsgd`.

A round's time is the difference between a long and a short run, divided by that of their rounds. The memory is the peak
of the long run, summed over all its processes, with each shared page divided among them.
"""

import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

import psutil
import tomllib

TOPOLOGIES = Path(__file__).resolve().parents[2] / "topologies"
APP = TOPOLOGIES / "examples/flower/flower-app"
TOPOLOGY = TOPOLOGIES / "examples/flower/flower.yaml"
SITES = 7
SHORT = 2
LONG = 22


def simulate_with_flower(rounds):
    """Flower's function takes no run configuration, so two small apps pass it on to the example."""
    from flwr.app import Context
    from flwr.clientapp import ClientApp
    from flwr.serverapp import ServerApp
    from flwr.simulation import run_simulation
    from handwriting import client_app, server_app

    config = tomllib.loads((APP / "pyproject.toml").read_text())["tool"]["flwr"]["app"]["config"]
    config["num-server-rounds"] = rounds
    config["data-directory"] = str(TOPOLOGIES.parent / "Datasets/mnist")

    def configured(context):
        return Context(context.run_id, context.node_id, context.node_config, context.state, config)

    def answer(message, context):
        return client_app.app(message, configured(context))

    client = ClientApp()
    client.train()(answer)
    client.evaluate()(answer)
    server = ServerApp()
    server.main()(lambda grid, context: server_app.app(grid, configured(context)))
    run_simulation(server, client, SITES, backend_config={"client_resources": {"num_cpus": 1, "num_gpus": 0}})
    assert os.path.exists("final_model.npz")


def measure(command):
    """The CPU seconds of a command with all its descendants, and their peak memory in bytes."""
    seconds = {}
    peak = 0
    environment = {**os.environ, "PYTHONPATH": str(APP)}
    with tempfile.TemporaryDirectory() as directory, tempfile.TemporaryFile("w+") as log:
        process = psutil.Popen(command, cwd=directory, env=environment, stdout=log, stderr=log)
        while process.poll() is None:
            memory = 0
            for each in [process, *process.children(recursive=True)]:
                with contextlib.suppress(psutil.Error):
                    seconds[each] = sum(each.cpu_times()[:2])
                    memory += each.memory_full_info().pss
            peak = max(peak, memory)
            with contextlib.suppress(psutil.TimeoutExpired):
                process.wait(0.2)
        log.seek(0)
        if process.returncode:
            raise subprocess.CalledProcessError(process.returncode, command, log.read())
    return sum(seconds.values()), peak


def main(program, repetitions):
    def ours(command):
        return lambda rounds: [program, command, TOPOLOGY, "--set", f"model.run_config.num-server-rounds={rounds}"]

    commands = {
        "Flower's simulation": lambda rounds: [sys.executable, __file__, "--flower", str(rounds)],
        "`byzsgd simulate`": ours("simulate"),
        "`byzsgd launch`": ours("launch"),
    }
    results = {name: [] for name in commands}
    # Python compiles the modules in the first run.
    measure(commands["Flower's simulation"](1))
    for _ in range(repetitions):
        for name, command in commands.items():
            short, _ = measure(command(SHORT))
            long, memory = measure(command(LONG))
            per_round = (long - short) / (LONG - SHORT)
            results[name].append((per_round, short - SHORT * per_round, memory))
            print(f"{name}: {short:.1f} and {long:.1f} s, {memory / 1e6:.0f} MB", file=sys.stderr)
    print("| | CPU time of a round | of the start | memory |\n| --- | --- | --- | --- |")
    for name, rows in results.items():
        per_round, start, memory = map(statistics.median, zip(*rows))
        print(f"| {name} | {per_round:.2f} s | {start:.0f} s | {memory / 1e6:.0f} MB |")


if __name__ == "__main__":
    simulate_with_flower(int(sys.argv[2])) if sys.argv[1] == "--flower" else main(sys.argv[1], int(sys.argv[2]))
