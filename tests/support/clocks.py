"""A wrong clock for one server. The test must declare that it needs `faketime`."""

import os
from datetime import timedelta


def wrong_clock(error: timedelta) -> dict[str, str]:
    """The variables for a clock that is off by `error`."""
    return {"LD_PRELOAD": os.environ["CAIRN_TEST_FAKETIME"], "FAKETIME": f"{error.total_seconds():+.0f}",
            "DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}
