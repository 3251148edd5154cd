"""The faults of the suite and of the bench. Each lasts for the given seconds, and returns when it has ended."""

import signal
import time
from collections.abc import Callable
from dataclasses import dataclass

from servers import Servers


def cut_off(store: Servers, hosts: list[int], seconds: float) -> None:
    store.network.isolate(hosts[0])
    heal_after(store, seconds)


def deafen(store: Servers, hosts: list[int], seconds: float) -> None:
    for other in store.network.others(hosts[0]):
        store.network.drop(other, hosts[0])
    heal_after(store, seconds)


def mute(store: Servers, hosts: list[int], seconds: float) -> None:
    for other in store.network.others(hosts[0]):
        store.network.drop(hosts[0], other)
    heal_after(store, seconds)


def break_link(store: Servers, hosts: list[int], seconds: float) -> None:
    store.network.cut(hosts[0], hosts[1])
    heal_after(store, seconds)


def lose_large_packets(store: Servers, hosts: list[int], seconds: float) -> None:
    store.network.isolate(hosts[0], "meta length gt 1400")
    heal_after(store, seconds)


def freeze(store: Servers, hosts: list[int], seconds: float) -> None:
    store.process(hosts[0]).send_signal(signal.SIGSTOP)
    time.sleep(seconds)
    store.process(hosts[0]).send_signal(signal.SIGCONT)


def flap(period: int) -> Callable[[Servers, list[int], float], None]:
    def inject(store: Servers, hosts: list[int], seconds: float) -> None:
        for turn in range(int(seconds + period) // (2 * period)):
            time.sleep(period if turn else 0)
            cut_off(store, hosts, period)

    return inject


def heal_after(store: Servers, seconds: float) -> None:
    time.sleep(seconds)
    store.network.heal()


@dataclass
class Fault:
    inject: Callable[[Servers, list[int], float], None]
    # The hosts that it hits, as indexes of `Servers.by_leadership`.
    ranks: list[int]

    def hosts(self, store: Servers) -> tuple[list[int], list[int]]:
        """The hosts that the fault hits, and the healthy ones. Both ends of a broken link are healthy."""
        by_leadership = store.by_leadership()
        hit = [by_leadership[rank] for rank in self.ranks]
        return hit, [host for host in by_leadership if [host] != hit]


LEADER, FOLLOWER = [0], [-1]

FAULTS = {
    "leader cut off": Fault(cut_off, LEADER),
    "leader hears nothing": Fault(deafen, LEADER),
    "leader frozen": Fault(freeze, LEADER),
    "leader flaps, 2 s off and 2 s on": Fault(flap(2), LEADER),
    "follower cut off": Fault(cut_off, FOLLOWER),
    "follower is not heard": Fault(mute, FOLLOWER),
    "follower frozen": Fault(freeze, FOLLOWER),
    "follower flaps, 4 s off and 4 s on": Fault(flap(4), FOLLOWER),
    "link between leader and follower": Fault(break_link, [0, -1]),
    "link between followers": Fault(break_link, [-2, -1]),
    "follower with a wrong MTU": Fault(lose_large_packets, FOLLOWER),
}
