"""Small modules of many kinds, each with data and a loss. Tests compare their training in a run with PyTorch alone."""

import itertools

import numpy as np
import torch
from torch import nn
from torch.nn import functional
from torch.utils.data import DataLoader, TensorDataset

COUNT = 24
BATCH = 8

# Newer versions of PyTorch import many modules with the first optimizer, which each process would repeat.
torch.optim.SGD([nn.Parameter(torch.zeros(1))], 0.1)


class Case:
    """A function that returns a module, the inputs and targets of all examples, and a loss."""

    def __init__(self, model, examples, loss=functional.mse_loss):
        self.model = model
        self.examples = examples
        self.loss = loss

    def loader(self):
        """A loader with the same batches in the same order for both sides."""
        data = self.examples
        if isinstance(data, dict):
            data = [{name: part[row] for name, part in data.items()} for row in range(COUNT)]
        return DataLoader(data if isinstance(data, list) else TensorDataset(*data), batch_size=BATCH)

    def alone(self, steps, rate=0.1, optimizer=None, scheduler=None, seed=1):
        """The module after `steps` steps of PyTorch alone."""
        torch.set_num_threads(1)
        torch.manual_seed(seed)
        module = self.model()
        parameters = [tensor for tensor in module.parameters() if tensor.requires_grad]
        optimizer = optimizer(parameters) if optimizer else torch.optim.SGD(parameters, rate)
        scheduler = scheduler(optimizer) if scheduler else None
        for batch in itertools.islice(itertools.chain.from_iterable(itertools.repeat(self.loader())), steps):

            def differentiate():
                optimizer.zero_grad()
                if isinstance(batch, dict):
                    loss = self.loss(module(**batch), batch)
                else:
                    loss = self.loss(module(*batch[:-1]), batch[-1])
                loss.backward()
                return loss

            if isinstance(optimizer, torch.optim.LBFGS):
                optimizer.step(differentiate)
            else:
                differentiate()
                optimizer.step()
            if scheduler:
                scheduler.step()
        return module


def draw(*shape):
    return torch.from_numpy(np.random.default_rng(shape).normal(size=(COUNT, *shape)).astype("float32"))


def integers(limit, *shape):
    return torch.from_numpy(np.random.default_rng([limit, *shape]).integers(limit, size=(COUNT, *shape)))


class Scale(nn.Module):
    """Learns the mean and the standard deviation of its inputs."""

    def __init__(self, replaces):
        super().__init__()
        self.replaces = replaces
        self.register_buffer("mean", torch.zeros(4))
        self.register_buffer("width", torch.ones(4))

    def forward(self, x):
        if self.training and self.replaces:
            self.mean = 0.9 * self.mean + 0.1 * x.mean(0)
            self.width = 0.9 * self.width + 0.1 * x.std(0)
        elif self.training:
            self.mean.lerp_(x.mean(0), 0.1)
            self.width.lerp_(x.std(0), 0.1)
        return (x - self.mean) / self.width


class Fourier(nn.Module):
    def __init__(self):
        super().__init__()
        self.weight = nn.Parameter(0.1 * torch.randn(9, dtype=torch.cfloat))

    def forward(self, x):
        return torch.fft.irfft(torch.fft.rfft(x) * self.weight, n=16)


class Recurrent(nn.Module):
    def __init__(self, kind):
        super().__init__()
        self.layers = kind(4, 6, num_layers=2, batch_first=True)
        self.output = nn.Linear(6, 1)

    def forward(self, x):
        return self.output(self.layers(x)[0][:, -1])


class Tied(nn.Module):
    def __init__(self):
        super().__init__()
        self.words = nn.Embedding(10, 6)
        self.output = nn.Linear(6, 10, bias=False)
        self.output.weight = self.words.weight

    def forward(self, x):
        return self.output(self.words(x).mean(1))


class Attention(nn.Module):
    def __init__(self):
        super().__init__()
        self.words = nn.Embedding(10, 8)
        self.attention = nn.MultiheadAttention(8, 2, batch_first=True)
        self.output = nn.Linear(8, 10)
        self.register_buffer("positions", torch.linspace(-1, 1, 40).reshape(5, 8))
        self.register_buffer("later", torch.full((5, 5), -torch.inf).triu(1))

    def forward(self, x):
        x = self.words(x) + self.positions
        return self.output(self.attention(x, x, x, attn_mask=self.later)[0])


class Frozen(nn.Module):
    def __init__(self):
        super().__init__()
        self.first = nn.Linear(4, 8).requires_grad_(False)
        self.second = nn.Linear(8, 1)

    def forward(self, x):
        return self.second(self.first(x).relu())


class Two(nn.Module):
    def __init__(self):
        super().__init__()
        self.layer = nn.Bilinear(4, 3, 2)
        self.factors = nn.ParameterList([nn.Parameter(torch.ones(2)), nn.Parameter(torch.zeros(2))])

    def forward(self, x, y):
        return self.layer(x, y) * self.factors[0] + self.factors[1]


class Bags(nn.Module):
    def __init__(self, **options):
        super().__init__()
        self.words = nn.EmbeddingBag(10, 6, **options)
        self.output = nn.Linear(6, 3)

    def forward(self, x):
        return self.output(self.words(x))


class Whole(nn.Module):
    """Computes the loss itself, as Hugging Face models do."""

    def __init__(self):
        super().__init__()
        self.layer = nn.Linear(4, 3)

    def forward(self, values, labels):
        output = self.layer(values)
        return {"loss": functional.cross_entropy(output, labels), "logits": output}


def weighted(output, target):
    return functional.cross_entropy(output, target, weight=torch.tensor([1.0, 5.0, 0.2]))


def by_letter(output, target):
    return functional.cross_entropy(output.flatten(0, 1), target.flatten())


x = draw(4)
y = draw(4, 1)[:, :, 0].sum(1, keepdim=True)
images = draw(2, 8, 8)
classes = integers(3)
words = integers(10, 5)


def network(*layers):
    return lambda: nn.Sequential(*[layer() for layer in layers])


def convolving(*layers):
    """Layers for images, followed by a linear layer of the right width."""

    def make():
        module = nn.Sequential(*[layer() for layer in layers], nn.Flatten())
        module.eval()
        return nn.Sequential(module, nn.Linear(module(images[:2]).shape[1], 3)).train()

    return make


def compiled():
    # The same type of module as with a real compiler, which would take minutes.
    return torch.compile(nn.Sequential(nn.Linear(4, 3), nn.Tanh(), nn.Linear(3, 1)), backend="eager")


def linear(into=1):
    return lambda: nn.Linear(4, into)


def parametrized():
    return nn.Sequential(nn.utils.parametrizations.spectral_norm(nn.Linear(4, 4)), nn.Linear(4, 1))


cross_entropy = functional.cross_entropy
numbers = (x, y)
labelled = (x, classes)
pictures = (images, classes)
texts = (words, classes)
series = (draw(5, 4), y)

CASES = {
    "linear": Case(linear(), numbers),
    "without bias": Case(lambda: nn.Linear(4, 1, bias=False), numbers, functional.l1_loss),
    "several layers": Case(network(linear(8), nn.PReLU, lambda: nn.Linear(8, 1)), numbers, functional.smooth_l1_loss),
    "classes": Case(linear(3), labelled, cross_entropy),
    "weighted classes": Case(linear(3), labelled, weighted),
    "two classes": Case(linear(), (x, (y > 0).float()), functional.binary_cross_entropy_with_logits),
    "convolution": Case(
        convolving(lambda: nn.Conv2d(2, 4, 3), nn.ReLU, lambda: nn.MaxPool2d(2)), pictures, cross_entropy
    ),
    "transposed convolution": Case(convolving(lambda: nn.ConvTranspose2d(2, 3, 3)), pictures, cross_entropy),
    "batch normalisation": Case(
        convolving(lambda: nn.Conv2d(2, 4, 3), lambda: nn.BatchNorm2d(4), nn.ReLU), pictures, cross_entropy
    ),
    "mean of all batches": Case(network(lambda: nn.BatchNorm1d(4, momentum=None), linear()), numbers),
    "without learned scale": Case(network(lambda: nn.BatchNorm1d(4, affine=False), linear()), numbers),
    "instance normalisation": Case(
        convolving(lambda: nn.InstanceNorm2d(2, affine=True, track_running_stats=True)), pictures, cross_entropy
    ),
    "group normalisation": Case(
        convolving(lambda: nn.Conv2d(2, 4, 3), lambda: nn.GroupNorm(2, 4)), pictures, cross_entropy
    ),
    "layer normalisation": Case(network(linear(6), lambda: nn.LayerNorm(6), lambda: nn.Linear(6, 1)), numbers),
    "learned scale in buffers": Case(network(lambda: Scale(False), linear()), (3 + x, y)),
    "replaced buffers": Case(network(lambda: Scale(True), linear()), (3 + x, y)),
    "old spectral normalisation": Case(network(lambda: nn.utils.spectral_norm(nn.Linear(4, 4)), linear()), numbers),
    "spectral normalisation": Case(parametrized, numbers),
    "weight normalisation": Case(network(lambda: nn.utils.weight_norm(nn.Linear(4, 4)), linear()), numbers),
    "complex parameters": Case(Fourier, (draw(16), draw(16).roll(3, 1))),
    "numbers of 64 bits": Case(lambda: nn.Linear(4, 1).double(), (x.double(), y.double())),
    "long short-term memory": Case(lambda: Recurrent(nn.LSTM), series),
    "gated recurrent units": Case(lambda: Recurrent(nn.GRU), series),
    "tied parameters": Case(Tied, (words, integers(10)), cross_entropy),
    "sparse gradients": Case(lambda: Bags(sparse=True, mode="sum"), texts, cross_entropy),
    "embedding with a largest norm": Case(lambda: Bags(max_norm=1.0), texts, cross_entropy),
    "attention": Case(Attention, (words, integers(10, 5)), by_letter),
    "transformer": Case(
        network(
            lambda: nn.TransformerEncoderLayer(4, 2, 8, dropout=0, batch_first=True),
            nn.Flatten,
            lambda: nn.Linear(20, 1),
        ),
        series,
    ),
    "frozen layer": Case(Frozen, numbers),
    "two inputs": Case(Two, (x, draw(3), draw(2))),
    "loss in the model": Case(Whole, {"values": x, "labels": classes}, lambda output, batch: output["loss"]),
}
if hasattr(torch, "compile"):
    CASES["compiled"] = Case(compiled, numbers)
