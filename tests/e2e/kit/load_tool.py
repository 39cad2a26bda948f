"""dunlin-load as a process, for tests that act while it runs.

    with LoadTool(nodes, "failover", "--seconds", 5) as load:
        load.await_publishing()
        nodes[0].kill9()
        assert load.result()["exit_code"] == 0
"""

import json
import subprocess
from pathlib import Path


class LoadTool:
    def __init__(self, nodes, *arguments, targets=None):
        program = Path(nodes[0].binary).parent.parent / "load/dunlin-load"
        targets = targets or ",".join(f"127.0.0.1:{node.port}" for node in nodes)
        self.process = subprocess.Popen(
            [program, *map(str, arguments), "--target", targets, "--json", "-"],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def await_publishing(self):
        """For the scenario failover."""
        seen = []
        for line in self.process.stderr:
            if "inject the fault now" in line:
                return
            seen.append(line)
        raise AssertionError("".join(seen))

    def result(self):
        """Waits for the end. Prints the report, and returns its JSON form."""
        output, report = self.process.communicate()
        print(report)
        result = json.loads(output)
        assert result["exit_code"] == self.process.returncode
        return result

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
