"""Runs a Flower app as the program of a node, without a trusted server.

Each worker runs both the app's server and its client, and a round of the app is a step of the run:

1. The strategy sends train messages. The site's own client gets one of them, with the global model.
2. The change of the arrays goes to the run's servers, as that of any script with its own loop.
3. The strategy gets one reply, with the next global model and the site's own metrics. Its average is that model.
4. Evaluate messages go to the site's own client alone.

So schedules and saving remain the app's. The run's servers execute the app only until it shows its initial model.

`project.py` and `scripts.py` load the two forms of an app, and `process.py` gives its client another process.
`observation.py` and `legacy.py` follow the strategies of Flower's two APIs. All their messages reach `site.py`, and
`rounds.py` answers them. `checksums.py` shows if the workers' copies of the server disagree. Nothing here needs
PyTorch.
"""
