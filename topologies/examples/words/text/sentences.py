import numpy as np


def draw(words, count, random):
    """The word counts of `count` random sentences of seven words, and the mood of most words in each."""
    counts = random.multinomial(7, np.full(len(words), 1 / len(words)), size=count)
    return counts, np.sign(counts @ list(words.values()))
