"""The roles of the variables of Keras, and shares of Hugging Face's data sets."""

import itertools
import os
import tempfile
import unittest

import torch

import byzsgd
from byzsgd._model.network import Network


class KerasTests(unittest.TestCase):
    def setUp(self):
        os.environ["KERAS_BACKEND"] = "torch"
        import keras

        layers = keras.layers
        self.layers = layers
        self.model = keras.Sequential(
            [
                keras.Input((4,)),
                layers.Dense(4, name="body"),
                layers.BatchNormalization(name="norm"),
                layers.Dropout(0.5),
                layers.Dense(1, name="head"),
            ],
            name="model",
        )

    def test_roles_have_the_order_of_the_weights(self):
        self.model.layers[0].trainable = False
        roles = byzsgd.roles(self.model, local=self.model.layers[-1])
        self.assertEqual(list(roles), [weight.path for weight in self.model.weights])
        self.assertEqual(list(roles.values()), ["frozen"] * 2 + ["trained"] * 2 + ["statistic"] * 2 + ["local"] * 2)

    def test_training_changes_no_role(self):
        for local, statistics in ((), 2), (self.layers.BatchNormalization, 0), ("*/norm/*", 0):
            network = Network(self.model, None, local=local)
            self.model.compile("adam", "mse", metrics=["mae"])
            self.model.fit(torch.randn(8, 4), torch.randn(8, 1), verbose=0)
            network.layout.check()
            self.assertEqual(len(network.statistics), statistics)
            self.assertTrue(any(name.endswith("seed_generator_state") for name in network.local))


class DatasetTests(unittest.TestCase):
    def setUp(self):
        import datasets

        rows = range(24)
        self.data = datasets.Dataset.from_dict({"x": [[float(row)] for row in rows], "text": ["unused" for _ in rows]})

    def test_shares(self):
        forms = self.data, self.data.to_iterable_dataset(6), self.data.to_iterable_dataset(2)
        for data, processes in itertools.product(forms, (0, 2)):
            shares = [byzsgd.Worker(index, 3, 1, "").share(data) for index in range(3)]
            loaders = [torch.utils.data.DataLoader(share, None, num_workers=processes) for share in shares]
            self.assertEqual({type(share) for share in shares}, {type(data)})
            self.assertEqual(sorted(row["x"][0] for loader in loaders for row in loader), list(range(24)))

    def test_a_trainer_removes_unused_columns(self):
        import transformers

        class Model(torch.nn.Linear):
            def forward(self, x):
                return {"loss": super().forward(x).mean()}

        for data in self.data, self.data.to_iterable_dataset(2), (row for row in self.data):
            with tempfile.TemporaryDirectory() as directory:
                arguments = transformers.TrainingArguments(directory, max_steps=1, use_cpu=True, save_strategy="no")
                share = byzsgd.Worker(1, 3, 1, "").share(data)
                trainer = transformers.Trainer(Model(1, 1), arguments, train_dataset=share, data_collator=self.collate)
                self.assertEqual(trainer.train().global_step, 1)

    def collate(self, rows):
        self.assertEqual(list(rows[0]), ["x"])
        return {"x": torch.tensor([row["x"] for row in rows])}
