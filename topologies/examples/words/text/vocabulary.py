from pathlib import Path


def read():
    """The mood of each word: 1 for friendly ones, and -1 for others."""
    lines = (Path(__file__).parent.parent / "vocabulary.txt").read_text().splitlines()
    return {word: int(mood) for word, mood in map(str.split, lines)}
