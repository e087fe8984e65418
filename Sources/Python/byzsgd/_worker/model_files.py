"""What `byzsgd export` and `byzsgd evaluate` ask a program to do with the files of its model."""

from __future__ import annotations

import torch

from .._errors import ProgramError, some, warn
from .._model import exported, safetensors
from .._model.layout import plain
from .._model.network import Network
from .._model.tensors import real
from .._node.messages import FileRequest
from .._node.state_files import saved_states
from .._roles import LOCAL
from .parts import StateFiles


def handle_file(network: Network, request: FileRequest) -> None:
    if request.task == "check":
        exported.read(request.path).values_for(network.layout)
    elif request.task == "add":
        tensors = additions(network, request)
        with open(request.path, "xb") as file:
            safetensors.write(file, tensors, {})
    elif hasattr(network.module, "save_pretrained"):
        network.load(request.parameters)
        if request.state:
            for name, tensor in saved_local(network, request).items():
                network.local[name].data = tensor.to(network.local[name])
        elif network.layout.chosen_local:
            raise ProgramError(
                f"the directory would have the local tensors {some(network.layout.chosen_local)} untrained: add "
                "--local for your worker's trained ones, or export to a .safetensors file, which leaves them out"
            )
        network.module.save_pretrained(request.path)
    else:
        raise ProgramError("its model has no save_pretrained: name a file that ends in .safetensors, not a directory")


def additions(network: Network, request: FileRequest) -> dict[str, torch.Tensor]:
    """The tensors that a strict `load_state_dict` needs beside the common ones."""
    layout = network.layout
    common = request.parameters.tensors
    local = saved_local(network, request) if request.state else {}
    values = {}
    for name, entry in layout.entries.items():
        if name in common:
            values[entry] = torch.from_numpy(common[name])
        elif name in local:
            values[entry] = local[name]
        elif entry.role != LOCAL:
            values[entry] = entry.tensor.detach()
    own = layout.by_name()
    wanted = {*map(plain, layout.module.state_dict()), *layout.fingerprints, *local} - common.keys()
    added = {name: real(values[own[name]]) for name in sorted(wanted) if own.get(name) in values}
    if unfit := [name for name, tensor in added.items() if tensor.dtype not in safetensors.NAMES]:
        raise ProgramError(f"a model file cannot have the type of {some(unfit)}: leave out the program")
    # The file itself names the layers that `local=` has chosen.
    for name in sorted(wanted - added.keys() - set(layout.chosen_local)):
        reason = "it is local, so only --local adds it" if name in own else "it is neither a parameter nor a buffer"
        warn(f"the file lacks {name}, which a strict load_state_dict needs: {reason}")
    if pairs := [name for name, entry in layout.entries.items() if entry.tensor.is_complex()]:
        warn(f"the file has {some(pairs)} as pairs of real numbers: plain PyTorch needs torch.view_as_complex for them")
    return added


def saved_local(network: Network, request: FileRequest) -> dict[str, torch.Tensor]:
    """The local tensors that the worker had with the model of the request, or last before it."""
    if not network.local:
        raise ProgramError("its model has no local tensors: leave out --local")
    state, is_damaged = StateFiles(request.state, network.changing_elements).read(request.step, with_final=True)
    if is_damaged or not state or not isinstance(state["local"], dict):
        raise ProgramError(
            f"{request.state} has no usable local tensors up to step {request.step}. Only a launched worker saves "
            "them, for its last steps, and on its own host: export the last model there, or leave out --local"
        )
    for name, tensor in network.local.items():
        if getattr(state["local"].get(name), "shape", None) != tensor.shape:
            raise ProgramError(f"the worker has saved no local tensor {name} of this shape: name the run's program")
    step, _ = saved_states(request.state, request.step, with_final=True)[0]
    if step != request.step:
        warn(f"the local tensors are those of step {step}, and the common ones those of step {request.step}")
    warn(
        f"the local tensors {some(list(network.local))} come from this site's patients or other examples alone, and "
        "can reveal them: share the export only as you would share these data"
    )
    return {name: state["local"][name] for name in network.local}
