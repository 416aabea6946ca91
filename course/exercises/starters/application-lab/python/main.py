"""Starts the program that the last argument names. You do not need to change this file."""

import sys

import biller
import lab
import packer
import stock

PROGRAMS = {"packer": packer.run, "biller": biller.run, "stock": stock.run}

if sys.argv[-1] not in PROGRAMS:
    sys.exit("usage: python3 main.py packer|biller|stock")
lab.handle_sigterm()
PROGRAMS[sys.argv[-1]]()
