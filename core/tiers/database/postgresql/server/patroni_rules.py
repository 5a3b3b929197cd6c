"""The decisions that ha-cluster adds to Patroni's failover. They do no I/O.

With strict quorum commit, a commit is acknowledged once two of the three servers have it. These invariants keep it:

1. A standby is promoted only if no other server can still complete a commit of the old primary, and it has every
   commit that was completed (`judge_promotion`). This needs no clock, and holds however the key was freed.
2. The leader key is deleted before it expires only under strict quorum commit, and only if two servers agree: both
   standbys (`may_release_key`), or a primary that has stopped itself and its standbys (`may_give_way`).
3. A server that is merely slow is never evidence. Whatever these rules don't cover waits for the key to expire.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple


@dataclass(frozen=True)
class Cluster:
    """One consistent reading of the keys in etcd. Servers go by their names in Patroni."""

    is_paused: bool
    is_strict_quorum: bool
    leader: str | None
    # etcd's index of the leader key, which changes at each renewal.
    renewal: int
    # Patroni's `sync` key: the last primary, the standbys that confirm its commits, and how many of those may lack one.
    last_primary: str | None
    voters: frozenset[str]
    quorum: int
    # The standbys whose PostgreSQL answers and whose disk completes writes.
    ready: frozenset[str]
    # For each standby that cannot connect to the leader, the last renewal that it has seen.
    silent_since: Mapping[str, int]


class Position(NamedTuple):
    timeline: int
    lsn: int


class Verdict(Enum):
    PROMOTE = auto()
    WAIT = auto()
    REFUSE = auto()


def judge_promotion(cluster: Cluster, name: str, own: Position, followers: Mapping[str, Position]) -> Verdict:
    """Decides whether the standby `name`, which has won the leader key, may be promoted.

    Patroni compares the standbys' positions while they still replicate. An old primary that is running can then commit
    with the loser, and those commits would be lost. `followers` are the servers that now accept WAL only from `name`,
    so their positions are final. Together with one of them, `name` is a majority, which overlaps that of every commit.
    """
    if cluster.last_primary in (None, name) or (name in cluster.voters and cluster.quorum == 0):
        return Verdict.PROMOTE
    if any(position <= own for position in followers.values()):
        return Verdict.PROMOTE
    # The old primary may be ahead by commits that it never acknowledged.
    return Verdict.REFUSE if followers.keys() - {cluster.last_primary} else Verdict.WAIT


def may_release_key(cluster: Cluster) -> bool:
    """Whether both standbys have lost the leader since its latest renewal, and one of them can replace it."""
    witnesses = {name for name, renewal in cluster.silent_since.items() if renewal == cluster.renewal}
    witnesses -= {cluster.leader}
    return cluster.is_strict_quorum and len(witnesses) >= 2 and can_replace_leader(cluster, witnesses)


def may_give_way(cluster: Cluster, name: str, standby_count: int) -> bool:
    """Whether the primary `name`, which cannot commit, has standbys that could."""
    standbys = set(cluster.ready - {name})
    return cluster.leader == name and len(standbys) >= standby_count and can_replace_leader(cluster, standbys)


def can_replace_leader(cluster: Cluster, standbys: set[str]) -> bool:
    """Whether Patroni would elect one of these standbys if the leader key were free."""
    has_votes = len(cluster.voters & standbys) > cluster.quorum
    return not cluster.is_paused and cluster.leader is not None and cluster.leader == cluster.last_primary and has_votes
