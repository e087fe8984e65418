"""Learns which words of a sentence are friendly, with NumPy.

It shows a program of several files: Documentation/hosts.md#your-program-on-hosts.
"""

import model
import numpy as np
from text import sentences, vocabulary

import byzsgd

words = vocabulary.read()

for task in byzsgd.tasks({"weights": np.zeros(len(words))}):
    if task.gradient:
        counts, labels = sentences.draw(words, task.batch, task.random)
        task.gradient["weights"][...] = model.gradient(task.parameters["weights"], counts, labels)
    else:
        counts, labels = sentences.draw(words, 1000, np.random.default_rng(0))
    task.answer(**model.measure(task.parameters["weights"], counts, labels))
