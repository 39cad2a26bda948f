"""Test processes that run at the same time get different ports."""
import subprocess
import sys
from pathlib import Path

from kit.node import PORTS, free_ports


def test_a_port_on_which_nobody_listens_now_is_not_given_to_another_process():
    (mine,) = free_ports(1)
    program = ("import itertools; from kit import node;"
               f"node._next_port = itertools.count({PORTS.index(mine)});"
               "print(*node.free_ports(1))")
    theirs = subprocess.check_output([sys.executable, "-c", program], cwd=Path(__file__).parents[1])
    assert int(theirs) != mine
