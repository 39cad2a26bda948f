"""The RocketMQ queue by itself against a real RocketMQ: rocketmq_queue.sh says what each part is."""
import os
import subprocess
from pathlib import Path

import pytest

from kit.checker import built_program
from kit.rocketmq import OFFSET, QUICK_JAVA

pytestmark = [pytest.mark.rocketmq, pytest.mark.timeout(630)]
SCRIPT = Path(__file__).with_name("rocketmq_queue.sh")


@pytest.mark.parametrize("parts", ["basic restart", "auth"])
def test_rocketmq_queue(parts):
    program = str(built_program("tests/e2e:rocketmq_queue_e2e"))
    env = {**os.environ, **QUICK_JAVA, "RMQ_PORT_OFFSET": str(OFFSET + 300), "TEST_BIN": program}
    # By `timeout`, so that the script stops its servers when it takes too long.
    done = subprocess.run(["timeout", "-k", "30", "570", SCRIPT, *parts.split()], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, env=env)
    print(done.stdout[-8000:])
    assert done.returncode == 0, done.stdout.splitlines()[-1]
    assert "\nall passed\n" in done.stdout
