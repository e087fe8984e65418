"""Keras on PyTorch."""

import os

os.environ["KERAS_BACKEND"] = "torch"

import keras
import torch
from common import BATCH, EPOCHS, VALID, count_batch, examples, options, report
from torch.utils.data import DataLoader

import byzsgd.keras


def evaluate():
    return model.evaluate(*VALID.tensors, batch_size=400, verbose=0, return_dict=True)


arguments = options(keep=["last", "best"])
keras.utils.set_random_seed(0)
layers = [keras.layers.Dense(32, use_bias=False), keras.layers.BatchNormalization(), keras.layers.ReLU()]
model = keras.Sequential([keras.Input([8]), *layers, keras.layers.Dense(4)])
loss = keras.losses.SparseCategoricalCrossentropy(from_logits=True)
model.compile(keras.optimizers.Adam(1e-2), loss, metrics=["accuracy"])
run = byzsgd.join(model, test=evaluate)
callbacks = [
    keras.callbacks.LearningRateScheduler(lambda epoch: 0.01 * 0.7**epoch),
    keras.callbacks.LambdaCallback(on_train_batch_begin=lambda batch, logs: count_batch()),
]
if arguments.keep == "best":
    callbacks.append(keras.callbacks.EarlyStopping("loss", restore_best_weights=True))
# Keras draws seeds for iterators that it never uses, so shuffling and dropout would differ in a run.
loader = DataLoader(examples(arguments.examples, 0), BATCH)
byzsgd.keras.fit(run, model, loader, epochs=EPOCHS, callbacks=callbacks, verbose=0)
report(run, torch.nn.ParameterList(each.value for each in model.trainable_weights), evaluate()["loss"])
