"""An ext4 file system of a test's own, in a file, which can lose its power and run full.

The file has what the kernel has written to the device, and nothing that is only in its cache. So a
copy of the file is what a machine finds after a power cut. Needs root.

    with Disk(folder) as disk:
        ...; node.kill9(); disk.cut_power(); node.start()
"""
import contextlib
import os
import subprocess
import time

BYTES = 1 << 30


def run(*command):
    subprocess.run(command, check=True, timeout=60)


class Disk:
    def __init__(self, folder):
        self.image, self.root = folder / "disk.ext4", folder / "disk"
        self.data_dir = str(self.root / "data")

    def __enter__(self):
        self.root.mkdir()
        with open(self.image, "wb") as f:
            f.truncate(BYTES)
        run("mkfs.ext4", "-q", "-m", "0", self.image)
        self.mount()
        return self

    def __exit__(self, *_):
        run("umount", self.root)
        self.image.unlink()

    def mount(self):
        # The file system writes next to nothing by itself.
        run("mount", "-o", "loop,commit=600,noinit_itable", self.image, self.root)

    def cut_power(self):
        """Whoever has used the disk has ended."""
        copy, changed = self.image.with_suffix(".cut"), None
        while changed != (changed := self.image.stat().st_mtime_ns):
            time.sleep(0.02)  # a tick of the clock that files get their times from
            run("cp", "--sparse=always", self.image, copy)
        run("umount", self.root)
        copy.replace(self.image)
        self.mount()

    @contextlib.contextmanager
    def full(self):
        with open(self.root / "filler", "wb") as f:
            for step in (16 << 20, 4096):
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(f.fileno(), os.fstat(f.fileno()).st_size, step)
        yield
        (self.root / "filler").unlink()
