"""The tensors of a PyTorch module, each with its role. `_roles.py` says what the roles mean."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from typing import Any, NamedTuple

import torch
from torch.nn.modules.loss import _Loss
from torch.nn.parameter import UninitializedTensorMixin

from .._errors import NO_GRADIENTS, ProgramError, some
from .._roles import COUNTER, FROZEN, LOCAL, STATISTIC, TRAINED, role_by_name
from .frozen import Fingerprint
from .selectors import selected
from .tensors import describe, is_floating, real

# Advice for buffers that begin empty or infinite.
OBSERVERS = (
    "If a layer fills its buffers from data, as an observer of quantisation does, first run the model on a batch"
)


class Slot(NamedTuple):
    """An attribute of a module that holds a parameter or a buffer.

    `tensors` is the module's dictionary with `key`, and `tensor` what it had when the slot was found.
    """

    prefix: str
    part: Any
    tensors: Any
    key: str
    tensor: Any

    @property
    def path(self) -> str:
        """The key in the module's `state_dict`."""
        return f"{self.prefix}.{self.key}" if self.prefix else self.key

    @property
    def address(self) -> tuple[int, str]:
        return id(self.part), self.key

    @property
    def is_buffer(self) -> bool:
        return self.tensors is self.part._buffers

    @property
    def is_local_by_default(self) -> bool:
        """Whether it has a buffer of a loss, such as the weights of classes, or the state of a random generator."""
        is_loss = isinstance(self.part, _Loss) or self.prefix and type(self.part).__name__.endswith("Loss")
        return bool(self.is_buffer and is_loss) or role_by_name(self.key) == LOCAL


class Entry:
    """A tensor of the model, with the slots that hold it: several if it is tied.

    `role` is None if the tensor is empty, or not a part of the module's state.
    """

    def __init__(self, slots: list[Slot], role: str | None) -> None:
        self.slots = slots
        self.role = role
        self.shape = slots[0].tensor.shape
        self.names = [plain(slot.path) for slot in slots]

    @property
    def tensor(self) -> torch.Tensor:
        """The current tensor. A module may replace a buffer by a new one."""
        return self.slots[0].tensors[self.slots[0].key]


class Layout:
    """Gives each tensor of a module a role, and notices when the module no longer fits.

    local, trained_later   selectors, as in `byzsgd.join`

    Attributes:
        entries: Each tensor once, by its first name, in the order of the module.
        chosen_local: The names of the tensors that `local` selects. Nodes must agree on them.
    """

    def __init__(self, module: torch.nn.Module, local: Any = (), trained_later: Any = ()) -> None:
        # Keras registers its variables in this call, if it has not yet.
        if any(isinstance(tensor, UninitializedTensorMixin) for tensor in (*module.parameters(), *module.buffers())):
            raise ProgramError("the model has lazy layers without shapes: run it once on an example first")
        self.module = module
        slots = slots_of(module)
        names = {plain(slot.path): slot.tensor for slot in slots}
        trainable = {
            plain(slot.path): slot.tensor
            for slot in slots
            if not slot.is_buffer and is_floating(slot.tensor) and not role_by_name(slot.key)
        }
        local = selected("local", local, module, names)
        later = selected("trained_later", trained_later, module, trainable)
        persistent = set(map(id, module.state_dict(keep_vars=True).values()))
        self.entries: dict[str, Entry] = {}
        self.chosen_local = []
        for identity, same in grouped(slots).items():
            name = plain(same[0].path)
            # The variables of Keras need not have unique paths.
            name = same[0].path if name in self.entries else name
            role = LOCAL if identity in local else role_of(same[0], identity in later, identity in persistent)
            self.entries[name] = Entry(same, role)
            if identity in local:
                self.chosen_local.append(name)
        self.fingerprints: dict[str, Fingerprint] = {}
        # While the slots are kept, no other object can get an identity that is in the structure.
        self.slots = slots
        self.structure = structure_of(module)

    def having(self, *roles: str) -> dict[str, Entry]:
        """The entries with these roles, by name."""
        return {name: entry for name, entry in self.entries.items() if entry.role in roles}

    def by_name(self) -> dict[str, Entry]:
        """The entries by all their names, also those that a layer has because it is used twice."""
        entries = {id(entry.tensor): entry for entry in self.entries.values()}
        state = self.module.state_dict(keep_vars=True)
        names = {plain(name): entries[id(tensor)] for name, tensor in state.items() if id(tensor) in entries}
        return names | {name: entry for name, entry in self.entries.items() if entry.role}

    def roles(self) -> dict[str, str]:
        """The role of each array in the module's `state_dict`, or in the `get_weights` of Keras, in their order."""
        roles = {id(entry.tensor): entry.role or FROZEN for entry in self.entries.values()}
        if hasattr(self.module, "get_weights") and hasattr(self.module, "torch_params"):
            names = {id(entry.tensor): name for name, entry in self.entries.items()}
            tensors = {names[id(weight.value)]: weight.value for weight in self.module.weights}
        else:
            tensors = self.module.state_dict(keep_vars=True)
        # A module can add anything to its state.
        return {name: roles.get(id(tensor), STATISTIC) for name, tensor in tensors.items()}

    def freeze(self, sharing: Layout | None = None) -> None:
        """Records the values of the frozen tensors, for `check`.

        `sharing` is the layout of another module of the same program, whose frozen parameters this one then uses.
        """
        for name, entry in self.having(FROZEN).items():
            if sharing and name in sharing.fingerprints and not entry.slots[0].is_buffer:
                entry.tensor.data = sharing.entries[name].tensor.data
                self.fingerprints[name] = copy.copy(sharing.fingerprints[name])
                self.fingerprints[name].adopt(entry.tensor)
            else:
                self.fingerprints[name] = Fingerprint(entry.tensor)

    def check(self) -> None:
        """Raises an error unless the module still has these tensors with these roles."""
        self.follow()
        thawed = [name for name in self.fingerprints if self.entries[name].tensor.requires_grad]
        if thawed:
            raise ProgramError(
                f"{some(thawed)} did not require a gradient at the start, but now: nodes exchange only the parameters "
                f"that they know to be trained. Pass trained_later={self.patterns(thawed)} to byzsgd.join, "
                f"or local={self.patterns(thawed)} if each site trains its own"
            )
        changed = [name for name, known in self.fingerprints.items() if not known.fits(self.entries[name].tensor)]
        if changed:
            parameters = [name for name in changed if not self.entries[name].slots[0].is_buffer]
            raise ProgramError(
                f"training changes {some(changed)} in the model, which is not sent to other nodes: servers would "
                "evaluate and export a model without it. "
                + (
                    f"To send a frozen parameter, pass trained_later={self.patterns(parameters)} to byzsgd.join"
                    if parameters
                    else "A buffer is sent if it starts with finite floating-point numbers, or has a single integer. "
                    + OBSERVERS
                )
                + f". To keep it at each site, pass local={self.patterns(changed)}"
            )

    def follow(self) -> None:
        """Finds each tensor in the module as it is now. Raises an error if one is missing, new or of another shape.

        Wrappers change names, conversions replace buffers, and `SyncBatchNorm` moves tensors to new layers.
        """
        structure = structure_of(self.module)
        if structure == self.structure:
            return
        slots = slots_of(self.module)
        by_tensor = grouped(slots)
        by_address = {slot.address: slot for slot in slots}
        by_name = {plain(slot.path): slot for slot in slots}
        missing = []
        for name, entry in self.entries.items():
            found = by_tensor.get(id(entry.slots[0].tensor), [])
            # An optimizer has the trained parameters themselves.
            if entry.role != TRAINED:
                successors = [by_address.get(slot.address) or by_name.get(plain(slot.path)) for slot in entry.slots]
                found = list(filter(None, successors)) or found
            if found:
                entry.slots = found
            elif entry.role == LOCAL and name not in self.chosen_local:
                # No other node knows of it. It keeps its name, so that saved states still fit.
                entry.slots = [slot._replace(tensors={slot.key: slot.tensor}) for slot in entry.slots]
            elif entry.role:
                missing.append(name)
        if missing:
            raise ProgramError(
                f"the model no longer has the tensors {some(missing)} that it had at the start: replace or remove "
                "layers before byzsgd.join, or in the function that returns the model. To reset a layer, change its "
                "tensors in place"
            )
        self.check_shapes()
        self.check_additions(slots)
        self.slots = slots
        self.structure = structure

    def check_shapes(self) -> None:
        for name, entry in self.having(TRAINED, STATISTIC, COUNTER).items():
            if entry.tensor.shape != entry.shape:
                raise ProgramError(
                    f"training changes the shape of {name} from {list(entry.shape)} to {list(entry.tensor.shape)}, but "
                    f"all nodes must have the same: give it its final shape at the start, or pass local={[name]}. "
                    + OBSERVERS
                )

    def check_additions(self, slots: list[Slot]) -> None:
        # A tensor that was empty is new once it has elements.
        known = [entry for entry in self.entries.values() if entry.role or entry.shape.numel()]
        tensors = {id(slot.tensor) for entry in known for slot in entry.slots}
        added = [
            plain(slot.path)
            for slot in slots
            if id(slot.tensor) not in tensors
            and slot.tensor.numel()
            and slot.key not in slot.part._non_persistent_buffers_set
            and not slot.is_local_by_default
        ]
        if added:
            raise ProgramError(
                f"the model has the new tensors {some(added)}, which other nodes do not know: add them before "
                "byzsgd.join, or in the function that returns the model. To prune later, call prune.identity there. "
                f"Once they exist from the start, trained_later={self.patterns(added)} permits parameters to be frozen "
                f"at first, and local={self.patterns(added)} keeps them at each site. Register a cache with "
                f"persistent=False. {OBSERVERS}"
            )

    def patterns(self, names: list[str]) -> list[str]:
        """Few selectors for these tensors, which select no other frozen one."""
        others = self.fingerprints.keys() - set(names)

        def widest(name: str) -> str:
            prefixes = (name[: index + 1] for index, letter in enumerate(name) if letter in "./")
            return next((f"{each}*" for each in prefixes if not any(other.startswith(each) for other in others)), name)

        return list(dict.fromkeys(map(widest, names)))


def as_module(model: Any) -> torch.nn.Module:
    """One module for a module, or for several in a list or a dictionary."""
    if isinstance(model, (torch.nn.parallel.DistributedDataParallel, torch.nn.DataParallel)):
        return model.module
    if isinstance(model, torch.nn.Module):
        return model
    if isinstance(model, Mapping):
        return torch.nn.ModuleDict({name: as_module(part) for name, part in model.items()})
    if isinstance(model, (list, tuple)):
        return torch.nn.ModuleList(map(as_module, model))
    raise ProgramError(f"the model must be a PyTorch module, not {describe(model)}{advice(model)}")


def advice(model: Any) -> str:
    """What to write instead of passing an object of another library."""
    libraries = {kind.__module__.partition(".")[0] for kind in type(model).__mro__}
    if "transformers" in libraries:
        return ": write trainer.add_callback(byzsgd.transformers.JoinCallback(trainer))"
    for library in {"lightning", "pytorch_lightning"} & libraries:
        return f": write Trainer(callbacks=[byzsgd.{library}.JoinCallback()])"
    if "keras" in libraries:
        return ": set KERAS_BACKEND=torch, or compute gradients in a loop over byzsgd.tasks"
    if callable(model) and libraries <= {"builtins"}:
        return ": call the function, or pass it to byzsgd.train"
    # An estimator in the style of scikit-learn fits itself to all examples at once.
    if hasattr(model, "fit") or hasattr(model, "predict"):
        return f". {NO_GRADIENTS}. Write a linear model or a neural network with torch.nn instead"
    return f". If its library computes gradients, as JAX does, write a loop over byzsgd.tasks. {NO_GRADIENTS}"


def role_of(slot: Slot, is_trained_later: bool, is_persistent: bool) -> str | None:
    tensor = slot.tensor
    if not tensor.numel():
        return None
    if not slot.is_buffer and (tensor.requires_grad or is_trained_later):
        return TRAINED
    if not is_persistent:
        return None
    if slot.is_local_by_default:
        return LOCAL
    # Keras has its statistics as frozen parameters.
    if slot.is_buffer or role_by_name(slot.key) == STATISTIC:
        if is_floating(tensor):
            return STATISTIC if real(tensor).float().isfinite().all() else FROZEN
        if tensor.numel() == 1 and tensor.dtype != torch.bool:
            return COUNTER
    return FROZEN


def slots_of(module: torch.nn.Module) -> list[Slot]:
    return [
        Slot(prefix, part, tensors, key, tensor)
        for prefix, part in module.named_modules()
        for tensors in (part._parameters, part._buffers)
        for key, tensor in tensors.items()
        if tensor is not None
    ]


def grouped(slots: list[Slot]) -> dict[int, list[Slot]]:
    """The slots by the identity of their tensor."""
    groups: dict[int, list[Slot]] = {}
    for slot in slots:
        groups.setdefault(id(slot.tensor), []).append(slot)
    return groups


def structure_of(module: torch.nn.Module) -> list[tuple[int, int, torch.Size]]:
    """A value that changes with the layers, their tensors, or the shapes of these. It is faster than `slots_of`."""
    return [
        (id(part), id(tensor), tensor.shape)
        for _, part in module.named_modules()
        for tensors in (part._parameters, part._buffers)
        for _, tensor in tensors.items()
        if tensor is not None
    ]


def plain(name: str) -> str:
    """A tensor's name without the prefix of torch.compile. For a variable of Keras, it is the variable's path."""
    return name.replace("_orig_mod.", "").rpartition("_torch_params.")[2]
