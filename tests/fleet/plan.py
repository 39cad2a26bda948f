"""The sizes of the rehearsal, and what one run is given."""

from dataclasses import dataclass, field
from pathlib import Path

from kit.slow import HANG_S

ROUND_TRIP_S = 0.005  # between a node and PostgreSQL
REPORT_BYTES = 200
UPLOAD_REPORTS = 20  # at full size, all uploads together are three times limits.queue_messages_max
NODE_MEMORY_BYTES = 1 << 30


@dataclass(frozen=True)
class Size:
    devices: int
    stored: int  # offline sessions, besides those of the devices
    nodes: int  # one node keeps its sessions on disk
    reports_per_s: int
    steady_s: int = 30
    outage_s: int = 60  # of RocketMQ
    stall_s: int = 10  # a shorter wait of the bystander never fails a phase
    patience_s: int = 120  # without progress, what is missing counts as lost
    timeout_s: int = 10  # of the devices; 0: they are patient, back off, and have no wills
    queue_messages: int = 100_000  # limits.queue_messages_max
    row_delay_ms: int = 10  # of the slow database


SHORT = {"steady_s": 3, "outage_s": 3, "stall_s": HANG_S, "queue_messages": 30_000}
SIZES = {
    "disk": Size(1_500, 10_000, 1, 100, **SHORT),
    "hundredth": Size(1_500, 10_000, 2, 100, row_delay_ms=7, **SHORT),
    "tenth": Size(15_000, 100_000, 10, 100),
    "full": Size(150_000, 1_000_000, 10, 1_000, timeout_s=0, row_delay_ms=2),
}


@dataclass(frozen=True)
class Plan:
    size: Size
    dunlin: Path
    load: Path
    folder: Path  # of this run; it begins empty
    template: Path  # the prepared database, which outlives the run
    config: dict = field(default_factory=dict)  # overrides that of the nodes

    @property
    def clustered(self):
        return self.size.nodes > 1
