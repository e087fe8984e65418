"""Invents one hospital's patients, in data/patients.csv. The argument is its name, which decides their age."""

import os
import sys

import numpy as np

hospital = ["alpha", "beta", "gamma", "delta"].index(sys.argv[1].partition("/")[0])
random = np.random.default_rng(hospital)
age = random.normal(45 + 5 * hospital, 12, 2000)
pressure = random.normal(130, 15, len(age))
marker = random.normal(0.02, 0.005, len(age))
risk = (age - 55) / 6 + (pressure - 130) / 10 + (marker - 0.02) / 0.003
is_ill = risk > random.logistic(size=len(age))
os.makedirs("data", exist_ok=True)
table = np.c_[age, pressure, marker, is_ill]
np.savetxt("data/patients.csv", table, fmt="%g", delimiter=",", header="age,pressure,marker,ill", comments="")
