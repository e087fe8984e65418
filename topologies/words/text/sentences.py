import numpy as np


def draw(words, count, random):
    """How often each word is in each of `count` random sentences of seven words, and the mood of most of their words."""
    counts = random.multinomial(7, np.full(len(words), 1 / len(words)), size=count)
    return counts, np.sign(counts @ list(words.values()))
