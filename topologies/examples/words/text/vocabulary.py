from pathlib import Path


def read():
    """The mood of each word: 1 for friendly ones, and -1 for others."""
    lines = (Path(__file__).parent.parent / "vocabulary.txt").read_text(encoding="utf-8-sig").splitlines()
    return {word: int(mood) for word, mood in filter(None, map(str.split, lines))}
