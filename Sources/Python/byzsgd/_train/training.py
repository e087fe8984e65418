"""Trains PyTorch modules with a node's requests."""

from __future__ import annotations

import math
import warnings
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any

import torch

from .._data.alignment import Alignment
from .._data.names import Names
from .._data.shares import Worker
from .._errors import NoExamples, ProgramError, warn
from .._model.classes import ClassMetrics
from .._model.data_check import measure_data
from .._model.examples import Examples
from .._model.generators import seeded
from .._model.loss_sample import LossSample
from .._model.network import Network, has_finite_loss
from .._model.poison import attacked_class
from .._model.site_buffers import SiteBuffers
from .._node.bridge import Bridge
from .._node.messages import Description, EvaluationRequest, GradientAnswer, GradientRequest, Server, SurveyRequest
from .._node.metrics import mean_loss, measurement
from .._node.turns import in_turn
from .._worker.model_files import handle_file
from .._worker.runtime import Runtime, use_threads
from .balance import RowsByClass, check_sampler
from .batches import SEVERAL_GRADIENTS, Batch, PrivateBatch
from .descent import Descent
from .optimizer import Optimizer, needs_closure
from .program import Program
from .public import load_public
from .site_labels import SiteLabels, is_adjustable
from .survey import common_names

if TYPE_CHECKING:
    from .._privacy.mechanism import Mechanism

# The number of recent local steps of which at most half may be skipped.
WINDOW = 100


@dataclass
class WorkerState:
    """What a worker keeps from one gradient to the next."""

    runtime: Runtime
    examples: Examples
    # Only in a private run.
    mechanism: Mechanism | None = None
    # Only if the program has one.
    optimizer: Optimizer | None = None
    # Whether each of the recent local steps was skipped.
    skipped: deque[bool] = field(default_factory=lambda: deque(maxlen=WINDOW))


class Training:
    """The loop of `byzsgd.train`.

    In a real run, a process has one node. In a simulation it has all, which must not share a module's state.
    """

    def __init__(self, program: Program) -> None:
        self.program = program
        self.bridge = Bridge.open()
        program.check()
        # PyTorch only warns if a loss compares every example with every other one, which ruins the training.
        warnings.filterwarnings("error", message="Using a target size")
        self.networks: dict[int | str, Network] = {}
        self.examples: dict[tuple[str, int | str], Examples | None] = {}
        # By worker, for those that draw by class.
        self.classes: dict[int, RowsByClass] = {}
        # By worker, for those whose labels may be adjusted.
        self.labels: dict[int, SiteLabels] = {}
        # By worker and draw: each extra batch of an attack has its own optimizer.
        self.workers: dict[tuple[int, int], WorkerState] = {}
        self.networks[""] = self.make_network()
        trained = [name for name, tensor in self.networks[""].local.items() if tensor.requires_grad]
        if trained and not program.optimizer:
            raise ProgramError(
                f"{trained[0]} is local, so only the worker's own optimizer can train it: pass optimizer="
            )

    def run(self) -> None:
        loss = self.program.loss
        moves = self.program.optimizer is not None
        requests = self.bridge.requests(
            Description(
                *self.networks[""].start(),
                loss=getattr(loss, "__name__", type(loss).__name__),
                names=self.program.names,
                has_own_optimizer=moves,
                obeys_descent=not moves and Descent.suits(self.networks[""]),
                obeys_privacy=True,
                may_test=self.program.test is not None,
                may_validate=self.program.validate is not None,
                frozen_projections=self.networks[""].frozen_projections(),
            ),
            handle_file=lambda request: handle_file(self.network_of("servers"), request),
            survey=self.survey,
        )
        for request in requests:
            with self.bridge.confining_errors():
                self.serve(request)
            # Its vectors may be files, which the node has released.
            del request

    def serve(self, request: GradientRequest | EvaluationRequest) -> None:
        if isinstance(request, GradientRequest):
            self.bridge.answer_gradient(request, self.finish(request) if request.is_final else self.work(request))
        else:
            self.bridge.answer_evaluation(self.evaluate(request))

    def evaluate(self, request: EvaluationRequest) -> dict[str, Any]:
        if self.program.test is None:
            return measurement(loss=None)
        use_threads(request.threads)
        tested = self.examples_of(request.server, "test")
        network = self.network_of("servers")
        network.load(request.parameters)
        classes = ClassMetrics(request.poison)
        sample = LossSample() if request.stays_at_site else None
        program = self.program
        values = network.measure(
            tested, program.metrics, request.batch, self.bridge.seed, classes, sample, program.predict
        )
        return sample.added_to(measurement(**values)) if sample else measurement(**values)

    def work(self, request: GradientRequest) -> GradientAnswer:
        key = request.worker.index, request.draw
        if key not in self.workers:
            self.workers[key] = self.begin_worker(request)
        worker = self.workers[key]
        own = worker.examples
        runtime = worker.runtime
        mechanism = worker.mechanism
        runtime.begin(request)
        if mechanism and request.privacy["is_trial"]:
            request.result.flat[:] = 0
            return GradientAnswer(loss=None)
        validation = self.validate(runtime.network, request) if self.program.validate else None
        # Reduced work omits the batches that the node would omit.
        first = request.full_local_steps - request.local_steps if request.descent else 0
        classes = self.classes_of(own, request)
        labels = self.labels_of(own, request, classes)
        # All at once, since that is much faster than between the gradients, which fill the caches.
        batches = [
            PrivateBatch(runtime, mechanism, request, number)
            if mechanism
            else Batch(runtime, own, request, number, self.make_network, classes, labels)
            for number in range(first, first + request.local_steps)
        ]
        if not own.is_screened and isinstance(batches[0], Batch):
            batches[0].screen()
        measured = measure_data(runtime.network, runtime.network.caller, own, request) if request.data_check else None
        if self.program.optimizer:
            losses = self.optimize(worker, batches, request)
        elif request.descent:
            losses = descend(runtime, batches, request)
        else:
            losses = differentiate(runtime, batches, request)
        runtime.network.forget_gradients()
        runtime.end_restart(restores_again=False)
        self.check_skipped(worker.skipped, losses)
        if (self.program.optimizer or runtime.network.local) and runtime.wants_save(request.saves_state):
            runtime.save(request.step + 1, request.saves_state, {})
        # A program that does not validate gets no final request.
        if request.position + request.full_local_steps == request.steps:
            runtime.save_final(request.step + 1)
        runtime.check(request)
        if mechanism:
            return mechanism.answer(runtime.resets)
        return GradientAnswer(
            mean_loss(losses),
            validation,
            training_examples=len(own),
            **labels.report(request) if labels else {"label_obstacle": self.label_obstacle(request)},
            measured=measured,
            left_out=len(own.skipped),
            resets=runtime.resets,
        )

    def finish(self, request: GradientRequest) -> GradientAnswer:
        """Validates the final model. It loads no training data, which a site that only validates does not have."""
        if not self.program.validate:
            return GradientAnswer(loss=None)
        worker = self.workers.get((request.worker.index, 0))
        # A new runtime restores the local layers.
        runtime = worker.runtime if worker else Runtime(self.network_of(request.worker.index), request)
        runtime.begin(request)
        return GradientAnswer(loss=None, validation=self.validate(runtime.network, request))

    def classes_of(self, examples: Examples, request: GradientRequest) -> RowsByClass | None:
        """The worker's rows by class; None unless the request draws by class."""
        if not request.balances_classes and attacked_class(request.poison) is None:
            return None
        if request.worker.index not in self.classes:
            purpose = "the label of lock-out"
            if request.balances_classes:
                purpose = "training.public_examples" if examples.public else "training.balance"
                check_sampler(examples, purpose)
            classes = RowsByClass(examples, purpose)
            own_rows = classes.rows[classes.rows < len(examples)]
            batch, rows = examples.at((own_rows if len(own_rows) else classes.rows)[[0, -1]], replaces=True)
            network = self.network_of(request.worker.index)
            classes.check_outputs(network.predict(batch) or [], len(rows), is_adjustable(self.program.loss))
            network.load(request.parameters)
            self.classes[request.worker.index] = classes
        return self.classes[request.worker.index]

    def label_obstacle(self, request: GradientRequest) -> str | None:
        """What in the program rules out the adjustment. Local layers should predict for their own site."""
        if not is_adjustable(self.program.loss):
            return "loss"
        return "local_layers" if self.network_of(request.worker.index).local else None

    def labels_of(self, examples: Examples, request: GradientRequest, classes: RowsByClass | None) -> SiteLabels | None:
        """The worker's labels; None unless they may be adjusted."""
        index = request.worker.index
        if not request.counts_classes or self.label_obstacle(request):
            return None
        if index not in self.labels:
            self.labels[index] = SiteLabels(examples, self.program.loss, classes)
        self.labels[index].begin(request)
        return self.labels[index]

    def begin_worker(self, request: GradientRequest) -> WorkerState:
        if not request.privacy:
            examples = self.examples_of(request.worker, "data")
            if request.begins_run:
                self.program.check_use(examples)
            examples.public = examples.public or self.public_examples(request, examples)
            return WorkerState(Runtime(self.network_of(request.worker.index), request), examples)
        # Opacus takes long to import.
        from .._privacy.mechanism import Mechanism
        from .._privacy.plan import declared_examples
        from .._privacy.site import is_try

        worker = request.worker
        is_limited = declared_examples(request.privacy) is not None
        if is_limited:
            # With another partition, a topology could choose examples by their class, or let one displace others.
            worker = Worker(worker.index, worker.count, worker.seed, worker._path, partition=("own", 0))
        examples = self.examples_of(worker, "data", is_private=True, is_tried=is_try(request))
        request.worker.examples = worker.examples
        if is_limited and worker.examples and worker.count > 1 and request.worker.partition != worker.partition:
            warn("this site has a limit, so no topology chooses its examples: worker.share returns all of them")
        network = self.network_of(request.worker.index)
        use_threads(request.threads)
        if request.begins_run and not request.draw:
            self.program.check_use(examples)
            # Private training changes no buffer.
            buffers = SiteBuffers(network, request.parameters)
            buffers.begin_training()
            buffers.check()
        # At a model of their choice, servers could ask about the examples by whether the checks fail.
        self.bridge.initial.write(request.result.flat)
        network.load(request.result)
        mechanism = Mechanism(network, examples, request)
        return WorkerState(Runtime(mechanism.model, request), examples, mechanism)

    def public_examples(self, request: GradientRequest, own: Examples) -> Examples | None:
        """The examples that `training.public_examples` adds to a worker's own; None without that field."""
        source = request.public_path or request.worker._path
        if ("public", source) not in self.examples:
            self.examples["public", source] = load_public(self.program, request, self.bridge.names, own)
        return self.examples["public", source]

    def check_skipped(self, recent: deque[bool], losses: list[float]) -> None:
        """Limits the local steps that are skipped. The node itself notices steps of which all are."""
        if any(map(math.isfinite, losses)):
            recent.extend(not math.isfinite(loss) for loss in losses)
        if sum(recent) > WINDOW // 2:
            raise ProgramError(
                f"the loss or the gradient was infinite or NaN in more than half of the last {WINDOW} local steps: "
                "unless the run is attacked, check the data and the learning rate"
            )

    def validate(self, network: Network, request: GradientRequest) -> dict[str, Any] | None:
        # The time that it takes on hostile weights would be a leak. `evaluate` validates after the run.
        if request.privacy:
            return None
        # Loaded with the first gradient, so that errors appear at once.
        held_out = self.examples_of(request.worker, "validate")
        if held_out is None:
            return None
        if not held_out.is_screened:
            with torch.no_grad(), network.evaluating():
                held_out.screen(request.full_batch, network.measured, has_finite_loss)
            network.load(request.parameters)
        if not request.validates:
            return None
        sample = LossSample()
        measured = network.measure(
            held_out,
            self.program.metrics,
            request.full_batch,
            self.bridge.seed,
            sample=sample,
            predict=self.program.predict,
        )
        network.load(request.parameters)
        return sample.added_to(measurement(**measured))

    def optimize(
        self, worker: WorkerState, batches: Sequence[Batch | PrivateBatch], request: GradientRequest
    ) -> list[float]:
        """Like `differentiate`, but writes how far the user's optimizer moves the parameters."""
        runtime = worker.runtime
        if worker.optimizer is None:
            schedule = self.program.scheduler and (lambda optimizer: self.program.schedule(optimizer, request.steps))
            make = self.program.optimizer
            if worker.mechanism:
                make = partial(worker.mechanism.model.make_optimizer, make)
            worker.optimizer = Optimizer(make, schedule, runtime)
            if worker.mechanism and needs_closure(worker.optimizer.optimizer):
                raise ProgramError(SEVERAL_GRADIENTS)
        losses = [batch.drawing(worker.optimizer.step, batch.differentiate, batch.number) for batch in batches]
        runtime.write_change(request)
        if not any(map(math.isfinite, losses)):
            request.result.flat[:] = math.nan
        return losses

    def make_network(self) -> Network:
        program = self.program
        first = next(iter(self.networks.values()), None)
        module = seeded(self.bridge.seed, program.make_model)
        return Network(
            module,
            program.loss,
            sharing=first,
            backdoor=program.backdoor,
            local=program.local,
            initial_model=self.bridge.initial_model,
        )

    def network_of(self, node: int | str) -> Network:
        if "" in self.networks:
            self.networks[node] = self.networks.pop("")
        elif node not in self.networks:
            self.networks[node] = self.make_network()
            self.check_local_tensors()
        return self.networks[node]

    def check_local_tensors(self) -> None:
        """Raises an error unless the nodes of this process each have their own."""
        local = [id(tensor) for network in self.networks.values() for tensor in network.local.values()]
        if self.program.local and len(set(local)) < len(local):
            raise ProgramError(
                "model() returns the same local layers at each call, so the nodes of this process would share them, "
                "unlike real sites: make the layers inside of that function"
            )

    def examples_of(
        self, node: Worker | Server, function: str, is_private: bool = False, is_tried: bool = False
    ) -> Any:
        """The examples that one of the program's functions returns for a node. Only `validate` may return None."""
        key = function, node.index if isinstance(node, Worker) else node._path
        if key not in self.examples:
            self.examples[key] = self.load(node, function, self.bridge.names, is_private, is_tried)
        return self.examples[key]

    def load(
        self, node: Worker | Server, function: str, names: Names | None, is_private: bool, is_tried: bool = False
    ) -> Any:
        origin = f"{function}(worker) for worker-{node.index}" if isinstance(node, Worker) else f"{function}(server)"
        found = in_turn(
            f"{function} {node._path}", lambda: seeded(self.bridge.seed, getattr(self.program, function), node)
        )
        if found is None and function == "validate":
            return None
        alignment = Alignment(
            origin, self.program.names, names, is_private, is_for_training=function == "data", is_tried=is_tried
        )
        try:
            return Examples(found, origin, self.program.collate, alignment)
        except NoExamples as error:
            if function != "data":
                raise
            raise ProgramError(
                f"{error}. A site that only validates needs no node: take this worker out of the topology, and run "
                "byzsgd evaluate on the exported file"
            ) from None

    def survey(self, request: SurveyRequest) -> Names:
        """Finds the run's names. In a private run, it instead warns of sites with too much noise."""
        errors = []

        def available(node: Worker | Server) -> Examples | None:
            try:
                return self.load(node, "data" if isinstance(node, Worker) else "test", None, bool(request.privacy))
            except (Exception, SystemExit) as error:
                # The data may be on another host. If they are wrong, their node says so.
                errors.append(f"{type(error).__name__}: {error}")
                return None

        if not request.privacy:
            nodes: list[Worker | Server] = [*request.workers, *request.servers]
            names = common_names(self.program.names, filter(None, map(available, nodes)))
            if len(errors) >= len(request.workers) and not names.columns:
                warn(
                    "no columns are recorded, so nothing checks that the sites' tables agree. If the data are tables, "
                    f"run byzsgd describe on a host that has some. Here, they cannot be loaded: {errors[0]}",
                    prints=False,
                )
            return names
        from .._privacy.plan import NoisePlan, declared_examples

        dimension = sum(tensor.numel() for tensor in next(iter(self.networks.values())).trained.values())
        for worker in request.workers:
            if count := declared_examples(request.privacy) or len(available(worker) or ()):
                # The command prints these warnings.
                NoisePlan(request, count).warn_if_too_noisy(worker.index, dimension, prints=False)
        return self.program.names


def differentiate(runtime: Runtime, batches: Sequence[Batch | PrivateBatch], request: GradientRequest) -> list[float]:
    """Writes the gradient of a request's only batch, and returns the losses."""
    (batch,) = batches
    network = runtime.network
    loss = batch.drawing(batch.differentiate)
    network.write(request.result)
    if network.is_checked:
        network.check_parameters(request.parameters)
    return [loss]


def descend(runtime: Runtime, batches: Sequence[Batch | PrivateBatch], request: GradientRequest) -> list[float]:
    """Like `differentiate`, but writes the mean gradient of local steps."""
    descent = Descent(runtime.network, request)
    losses = [batch.drawing(descent.step, batch.differentiate) for batch in batches]
    descent.write(request.result)
    return losses
