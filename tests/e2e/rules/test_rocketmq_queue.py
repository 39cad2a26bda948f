"""The RocketMQ queue by itself against a real RocketMQ: rocketmq_queue.sh says what each part is."""
import subprocess
from pathlib import Path

import pytest

from kit.checker import built_program

pytestmark = [pytest.mark.rocketmq, pytest.mark.timeout(900)]  # with the start of RocketMQ
SCRIPT = Path(__file__).parents[1] / "rocketmq_queue.sh"


@pytest.mark.parametrize(
    "backend, parts",
    [
        ("local_rocketmq", "basic renewal restart"),
        ("rocketmq", "renewal"),
        ("guarded_rocketmq", "auth"),
    ],
)
def test_rocketmq_queue(request, backend, parts):
    program = str(built_program("tests/e2e:rocketmq_queue_e2e"))
    env = request.getfixturevalue(backend).env | {"RMQ_RUNNING": "1", "TEST_BIN": program}
    # By `timeout`, which also ends the script's child processes.
    done = subprocess.run(["timeout", "-k", "30", "570", SCRIPT, *parts.split()], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, env=env)
    print(done.stdout[-8000:])
    assert done.returncode == 0, done.stdout.splitlines()[-1]
    assert "\nall passed\n" in done.stdout
