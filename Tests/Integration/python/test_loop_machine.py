"""The machine of a script's loop, without PyTorch and without a node.

In a transcript, a line with `>` is an event. The indented lines after it are the machine's actions and its new state.
BYZSGD_UPDATE_TRANSCRIPTS=1 writes them anew.
"""

import ast
import os
import random
from pathlib import Path

import pytest

from byzsgd import ProgramError
from byzsgd._join.actions import CountLoss, Progress, SendChange
from byzsgd._join.clock import Clock
from byzsgd._join.machine import LoopMachine, RunStep, Stage

TRANSCRIPTS = sorted(Path(__file__).with_name("transcripts").glob("*.txt"))


class Script:
    """Has a method for each event of a transcript."""

    progress = None

    def on_saved(self, **fields):
        self.progress = Progress(origin=(0, 0), **fields)

    def on_join(self, steps, local_steps=1, epochs=None, **first):
        self.steps = steps
        self.local_steps = local_steps
        self.machine = LoopMachine(Clock(steps, epochs), self.run_step(**first), self.progress)
        self.progress = None
        return self.machine.start()

    def on_receive(self, **step):
        return self.machine.receive(self.run_step(**step))

    def on_epochs(self, count, is_rescheduled=False):
        return self.machine.begin_phase(self.machine.plan_phase(count), is_rescheduled)

    def on_batch(self):
        return self.machine.begin_batch()

    def on_step(self):
        return self.machine.step()

    def on_end_epoch(self):
        return self.machine.end_epoch()

    def on_complete(self):
        return self.machine.complete_phase()

    def on_break(self):
        self.machine.end_phase()

    def on_leave(self):
        return self.machine.leave()

    def run_step(self, step=0, missing=None, is_checkpoint=False, stops=False):
        start = step * self.local_steps
        return RunStep(start, missing or self.local_steps, is_checkpoint, is_final=stops or start == self.steps)

    def state(self):
        machine = self.machine
        text = f"= {machine.stage.name} at position {machine.position}"
        if machine.epoch:
            kind = "missed epoch" if machine.epoch.is_missed else "epoch"
            text += f", in {kind} {machine.epoch.number}, which ends at {machine.epoch.end}"
        return text

    def output(self, event, *assignments):
        arguments = {name: ast.literal_eval(value) for name, value in (each.split("=") for each in assignments)}
        try:
            actions = getattr(self, f"on_{event}")(**arguments)
        except ProgramError as error:
            return [f"error: {error}"]
        return [] if actions is None else [*actions, self.state()]


@pytest.mark.parametrize("path", TRANSCRIPTS, ids=lambda path: path.stem)
def test_a_transcript(path):
    script = Script()
    found = ""
    for line in path.read_text().splitlines(keepends=True):
        if not line.startswith(" "):
            found += line
        if line.startswith(">"):
            found += "".join(f"  {each}\n" for each in script.output(*line.split()[1:]))
    if os.environ.get("BYZSGD_UPDATE_TRANSCRIPTS"):
        path.write_text(found)
    assert found == path.read_text()


def test_a_script_answers_every_request_however_late_it_is():
    for seed in range(2000):
        draw = random.Random(seed)
        steps = draw.randint(1, 20)
        local_steps = draw.randint(1, 4)
        epochs = draw.randint(1, steps * local_steps)
        step = draw.randrange(steps)
        script = Script()
        script.on_join(steps * local_steps, local_steps, step=step)
        script.on_epochs(epochs)
        machine = script.machine
        entered = []
        counted = []
        while machine.epoch:
            entered.append(machine.epoch.number)
            while machine.remaining_steps:
                machine.begin_batch()
                actions = machine.step()
                if CountLoss() in actions:
                    counted.append(machine.position - 1)
                if SendChange() in actions:
                    assert counted == list(range(step * local_steps, (step + 1) * local_steps)), seed
                    counted = []
                    step = min(steps, step + draw.choice([1, 1, 2, 7]))
                    script.on_receive(step=step)
            machine.end_epoch()
        assert machine.stage is Stage.ENDED, seed
        assert entered == list(range(len(entered))), seed
