"""Debian's Mosquitto as the remote side of a bridge. It keeps its sessions across stop() and
start().
"""

import getpass

from kit.node import Mosquitto, port_open, wait_until


class RemoteBroker(Mosquitto):
    def __init__(self, folder, *lines):
        """lines: more of mosquitto.conf, for the one listener."""
        super().__init__(folder)
        self.lines = lines

    def start(self):
        path = self.folder / "mosquitto.conf"
        path.write_text(
            "\n".join(
                [
                    f"user {getpass.getuser()}",
                    "log_dest stderr",
                    "log_type error",
                    "log_type notice",
                    "log_type subscribe",
                    "log_type unsubscribe",
                    "persistence true",
                    f"persistence_location {self.folder}/",
                    "max_queued_messages 1000000",
                    "set_tcp_nodelay true",
                    f"listener {self.port} 127.0.0.1",
                    "allow_anonymous true",
                    *self.lines,
                    "",
                ]
            )
        )
        self.launch(["/usr/sbin/mosquitto", "-c", str(path)])
        wait_until(
            lambda: port_open(self.port), what=lambda: f"Mosquitto listens:\n{self.log_tail()}"
        )
        return self

    def connector(self, **more):
        return {
            "name": "remote",
            "mqtt": {"server": f"127.0.0.1:{self.port}", "client_id": "site", **more},
        }
