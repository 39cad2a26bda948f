"""A root file system like that of RHEL 8: glibc 2.28, a shell, and CAs only in /etc/pki."""

import contextlib
import shutil
import socket
import socketserver
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

WITHOUT_MICROMAMBA = 3


class OldSystem:
    def __init__(self, root: Path, archive: Path) -> None:
        """`archive` is the unpacked folder."""
        script = Path(__file__).parent.parent / "old_glibc.sh"
        done = subprocess.run([script], capture_output=True, text=True)
        if done.returncode == WITHOUT_MICROMAMBA:
            pytest.skip("micromamba is not installed")
        assert done.returncode == 0, done.stderr
        prefix, self.root = Path(done.stdout.strip()), root
        for folder in ("bin", "dev", "etc/pki/tls/certs", "lib", "opt", "proc", "usr/local/bin"):
            (root / folder).mkdir(parents=True)
        (root / "lib64").symlink_to("lib")
        for pattern in ("*/sysroot/lib*/l*.so.?", "lib/libreadline.so.?", "lib/libtinfo*.so.?"):
            for library in prefix.glob(pattern):
                shutil.copy(library, root / "lib")
        for name in ("bash", "env", "readlink"):
            shutil.copy(prefix / "bin" / name, root / "bin")
        (root / "bin/sh").symlink_to("bash")
        (root / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")
        self._look_up_hosts_in("files")
        (root / "etc/hosts").write_text("127.0.0.1 localhost backend.test\n")
        (root / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")

        subprocess.run(["cp", "--archive", "--link", archive, root / "opt/the archive"], check=True)
        for name in ("dunlin", "dunlin-load"):
            (root / "usr/local/bin" / name).symlink_to(f"/opt/the archive/compat/bin/{name}")

    def trust(self, certificate: Path) -> None:
        shutil.copy(certificate, self.root / "etc/pki/tls/certs/ca-bundle.crt")

    def command(self, program: str, shared: Path) -> Path:
        """A script in `shared`/bin that runs the program inside, where it also sees `shared`."""
        script = shared / "bin" / Path(program).name
        script.parent.mkdir(exist_ok=True)
        script.write_text(f"""#!/bin/sh
exec unshare --mount sh -ec '
  mount -t proc proc {self.root}/proc; mount --rbind /dev {self.root}/dev
  mkdir -p {self.root}{shared}; mount --bind {shared} {self.root}{shared}
  exec chroot {self.root} /bin/env -i -C {shared} PATH=/bin "$0" "$@"' '{program}' "$@"
""")
        script.chmod(0o755)
        return script

    @contextlib.contextmanager
    def name_server(self) -> Iterator[None]:
        """Resolves every name to 127.0.0.1. It takes port 53, so use it in an isolated network."""
        with socketserver.UDPServer(("127.0.0.1", 53), _Loopback) as server:
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            self._look_up_hosts_in("files dns myhostname")
            try:
                yield
            finally:
                self._look_up_hosts_in("files")
                server.shutdown()

    def _look_up_hosts_in(self, sources: str) -> None:
        (self.root / "etc/nsswitch.conf").write_text(f"passwd: sss files\nhosts: {sources}\n")


class _Loopback(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        query, server = self.request
        question = query[12 : query.index(0, 12) + 5]
        wants_ipv4 = question[-4:-2] == b"\0\1"
        record = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton("127.0.0.1")
        header = query[:2] + bytes([0x81, 0x80, 0, 1, 0, wants_ipv4, 0, 0, 0, 0])
        server.sendto(header + question + record * wants_ipv4, self.client_address)
