"""`python -m sibcheck` runs the executable, with this interpreter for adapters."""

import os
import sys

from . import executable

os.execve(executable(), ["sibcheck", *sys.argv[1:]], {"SIBCHECK_PYTHON": sys.executable, **os.environ})
