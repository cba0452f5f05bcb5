"""The faults. None of them entitles the cluster to lose an acknowledged write, and each leaves all machines running and connected."""

import random
import shutil
import signal
import time
from collections.abc import Callable

from ScriptHarness.checks import require, wait
from ScriptHarness.processes import attempt, output

from .sites import Machine, Sites

Fault = Callable[[Sites, random.Random], None]


def others(sites: Sites, node: Machine) -> list[Machine]:
    return [other for other in sites.nodes if other is not node]


def lose_master(sites: Sites, master: Machine) -> None:
    master.power_off()
    sites.master(others(sites, master))
    sites.heal()
    master.start()


def kill_master(sites: Sites, dice: random.Random) -> None:
    """Half of the time, its last replies are lost first, so that many committed writes have an unknown outcome."""
    master = sites.master()
    if dice.random() < 0.5:
        sites.cut([master], sites.gateways)
        time.sleep(dice.uniform(0.05, 0.6))
    lose_master(sites, master)


def isolate_master(sites: Sites, dice: random.Random) -> None:
    """One gateway or both still reach it."""
    master = sites.master()
    sites.separate([master], others(sites, master) + sites.gateways[:dice.randint(0, 1)])
    sites.master(others(sites, master))
    time.sleep(dice.uniform(0, 2))


def suspend_master(sites: Sites, dice: random.Random) -> None:
    master = sites.master()
    assert master.process
    master.process.send_signal(signal.SIGSTOP)
    time.sleep(dice.uniform(0.8, 4))
    master.process.send_signal(signal.SIGCONT)


def switch_over(sites: Sites, _: random.Random) -> None:
    sites.master().command("switchover", "--yes")


def reset_links(sites: Sites, dice: random.Random) -> None:
    for _ in range(dice.randint(3, 15)):
        master = sites.master()
        sites.reset_links(master, dice.choice(sites.gateways * 2 + others(sites, master)))
        time.sleep(dice.uniform(0, 0.5))


def lose_one_direction(sites: Sites, dice: random.Random) -> None:
    """Requests or replies are lost. TCP delivers them late, unless the link is reset first."""
    master, gateway = sites.master(), dice.choice(sites.gateways)
    sites.cut(*dice.sample([[master], [gateway]], 2))
    time.sleep(dice.uniform(0.3, 7))
    if dice.random() < 0.5:
        sites.reset_links(gateway, master)


def lose_site(sites: Sites, dice: random.Random) -> None:
    """The voters' site is lost, and returns with a master of its own before it hears of the forced promotion."""
    lost, survivor, master = sites.nodes[:3], sites.nodes[3], sites.master()
    # The survivor first receives every write that was acknowledged.
    sites.separate(lost, sites.gateways)
    survivor.run(f".wait {master.status()['committed']} 4000")
    for node in lost:
        node.power_off()
    wait("the survivor notices", lambda: not survivor.has("health", "All is well"))
    survivor.command("promote", "--force", "--site-lost", "--yes")
    sites.heal()
    sites.separate(lost, [survivor])
    time.sleep(2)
    for node in lost:
        node.start()
    # One more election gives the returning site the later epoch.
    first = sites.master(lost)
    first.power_off()
    sites.master([node for node in lost if node is not first])
    first.start()
    if dice.random() < 0.5:
        gateway = dice.choice(sites.gateways)
        sites.separate([gateway], [survivor])
        gateway.stop(signal.SIGKILL)
        gateway.start()
    time.sleep(dice.uniform(2, 5))
    sites.heal()
    wait("the sites have met", lambda: all(node.has("members", "1=voter 2=voter 3=voter 4=voter") for node in sites.nodes), 180, 0.5)
    # A returning node cannot tell its master's own writes from those of clients.
    survivor.command("acknowledge", "--yes")
    # The later epoch has deposed the only voter for a moment. If it was running DDL, its health asks for a switchover.
    if "may differ from its log" in survivor.status()["health"]:
        wait("it hands over", lambda: survivor.command("switchover", "--to", 1, "--yes") or True, 120, 1)
    sites.wait_until_well("1=voter 2=voter 3=voter 4=voter")
    return_to_first_site(sites)


def promote_by_mistake(sites: Sites, dice: random.Random) -> None:
    """A slave is forced while its master keeps serving, and the gateways reach both."""
    master = sites.master()
    slave = dice.choice(others(sites, master)[:2])
    sites.separate([slave], others(sites, slave))
    wait("the slave notices", lambda: not slave.has("health", "All is well"))
    slave.command("promote", "--force", "--yes")
    time.sleep(dice.uniform(0.5, 3))
    sites.heal()
    wait("it follows again", lambda: slave.has("role", "slave"), 60)
    slave.command("acknowledge", "--yes")


def return_to_first_site(sites: Sites) -> None:
    if (master := sites.master()) is sites.nodes[3]:
        master.command("switchover", "--to", 1, "--yes")
        sites.wait_until_well("1=voter 2=voter 3=voter 4=voter")
    sites.master().command("vote", 4, "off", "--yes")


def change_votes(sites: Sites, dice: random.Random) -> None:
    master = sites.master()
    slave = dice.choice(others(sites, master)[:2])
    master.command("vote", 4, "on", "--yes")
    master.command("vote", slave.number, "off", "--yes")
    lose_master(sites, master)
    sites.wait_until_well(" ".join(f"{node.number}={'learner' if node is slave else 'voter'}" for node in sites.nodes))
    sites.master().command("vote", slave.number, "on", "--yes")
    sites.wait_until_well("1=voter 2=voter 3=voter 4=voter")
    return_to_first_site(sites)


def change_acks(sites: Sites, dice: random.Random) -> None:
    """The master acknowledges writes alone, while its slaves' files already ask for a majority. It fails as soon as failover is automatic again."""
    def configure(nodes: list[Machine], acks: object) -> None:
        for node in nodes:
            node.settings["replication"] = node.settings["replication"] | {"acks": acks}
            node.configure()
            node.run(".reload")

    master = sites.master()
    configure(sites.nodes, 0)
    wait("commits wait for no slave", lambda: master.has("replication.acks", "0"), 30)
    sites.separate([master], others(sites, master))
    configure(others(sites, master), "majority")
    time.sleep(dice.uniform(0.5, 3))
    configure([master], "majority")
    sites.heal()
    wait("failover is automatic", lambda: any(node.has("failover", "automatic") for node in others(sites, master)), 60, 0.01)
    lose_master(sites, master)


def freeze_disk(sites: Sites, dice: random.Random) -> None:
    master = sites.master()
    victim = master if dice.random() < 0.6 else dice.choice(others(sites, master))
    output("fsfreeze", "--freeze", victim.data.parent)
    try:
        if victim is master:
            wait("another node is master", lambda: any(node.has("role", "master") for node in others(sites, master)), 15)
        else:
            wait("the master reports its slave", lambda: not master.has("health", "All is well"), 15)
    finally:
        output("fsfreeze", "--unfreeze", victim.data.parent)


def revert_directory(sites: Sites, dice: random.Random) -> None:
    """A node returns with an earlier data directory, once the others no longer need what it has lost."""
    node, saved = dice.choice([sites.master(), *sites.nodes]), sites.home / "saved"
    node.power_off()
    output("cp", "-a", "--sparse=always", node.data, saved)
    node.start()
    sites.wait_until_well()
    if dice.random() < 0.5 and node is not sites.nodes[3] and (master := sites.master()) is not node:
        master.command("switchover", "--to", node.number, "--yes")
    time.sleep(dice.uniform(0.5, 2))
    node.power_off()
    position = sites.master(others(sites, node)).status()["committed"]
    wait("the others have all writes", lambda: [other.run(f".wait {position} 1000") for other in others(sites, node)])
    shutil.rmtree(node.data)
    output("mv", saved, node.data)
    node.start()


def clone_directory(sites: Sites, dice: random.Random) -> None:
    original = dice.choice([sites.master(), *sites.nodes])
    clone = Machine(sites.home, original.number, sites.binary, None, {}, sites.spare_host, original.port)
    clone.log = sites.home / "clone.log"
    clone.settings = original.settings | {"listen": clone.address, "data": str(clone.data)}
    # Files come and go while they are copied.
    attempt("cp", "-a", "--sparse=always", original.data, clone.data)
    sites.clones.append(clone)
    clone.start()
    wait("the clone and the original report it", lambda: all("copy" in node.status()["health"] for node in (clone, original)), 30)
    if dice.random() < 0.5:
        lose_master(sites, sites.master())
    require(not clone.has("role", "master"), "the clone is master")
    clone.stop(signal.SIGKILL)
    shutil.rmtree(clone.data)


FAULTS: dict[str, Fault] = {fault.__name__.replace("_", "-"): fault for fault in (
    kill_master, isolate_master, suspend_master, switch_over, reset_links, lose_one_direction, lose_site, promote_by_mistake, change_votes,
    change_acks, freeze_disk, revert_directory, clone_directory)}
