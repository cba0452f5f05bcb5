"""A relay in front of a node's port. It cuts single connections at a chosen message, and needs no insight into their encrypted bytes."""

import contextlib
import selectors
import socket
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from ScriptHarness.cluster import PORTS
from ScriptHarness.network import LOOPBACK, free_port


@dataclass(eq=False)
class Link:
    caller: socket.socket
    node: socket.socket
    is_exempt: bool = False
    is_cut: bool = False
    # A turn is a run of bytes in one direction. The first request is turn 0, and its reply is turn 1.
    turn: int = -1


class Relay:
    def __init__(self) -> None:
        self.listener = socket.create_server((LOOPBACK.address, free_port(PORTS)), backlog=1024)
        self.address = "{}:{}".format(*self.listener.getsockname())
        self.target: Callable[[], tuple[str, int]] | None = None
        self.links: set[Link] = set()
        self.lock, self.is_open = threading.Lock(), True
        self.cut_turn: int | None = None
        self.has_cut, self.has_request = threading.Event(), threading.Event()
        self.selector = selectors.DefaultSelector()
        self.selector.register(self.listener, selectors.EVENT_READ)
        self.thread = threading.Thread(target=self.serve, daemon=True)

    def exempt_open_links(self) -> None:
        """The connections that exist now are never cut."""
        with self.lock:
            for link in self.links:
                link.is_exempt = True

    def cut_at(self, turn: int | None) -> threading.Event:
        """A connection that reaches this turn from now on loses it and all later bytes, but stays open. The event reports that."""
        with self.lock:
            self.cut_turn, self.has_cut = turn, threading.Event()
            for link in self.links:
                link.turn = -1
            return self.has_cut

    def next_request(self) -> threading.Event:
        """The event reports that a request has been passed on to the node."""
        with self.lock:
            self.has_request = threading.Event()
            return self.has_request

    def close(self) -> None:
        self.is_open = False
        self.thread.join()

    def serve(self) -> None:
        while self.is_open:
            for key, _ in self.selector.select(0.05):
                with self.lock:
                    if key.data is None:
                        self.accept()
                    elif key.data[0] in self.links:
                        self.forward(*key.data)
        for link in list(self.links):
            self.drop(link)
        self.listener.close()
        self.selector.close()

    def accept(self) -> None:
        link = Link(self.listener.accept()[0], socket.socket())
        self.links.add(link)
        for end in (link.caller, link.node):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.selector.register(end, selectors.EVENT_READ, (link, end is link.node))
        if not self.target or link.node.connect_ex(self.target()):
            self.drop(link)

    def forward(self, link: Link, is_reply: bool) -> None:
        source, destination = (link.node, link.caller) if is_reply else (link.caller, link.node)
        with contextlib.suppress(OSError):
            if data := source.recv(1 << 16):
                if self.cut_turn is not None and not link.is_exempt and link.turn % 2 != is_reply:
                    link.turn += 1
                    # Another session may take over a connection that was cut, and then loses its request.
                    if link.turn == self.cut_turn or link.is_cut:
                        link.is_cut = True
                        self.has_cut.set()
                if not link.is_cut:
                    destination.sendall(data)
                    if not is_reply and not link.is_exempt:
                        self.has_request.set()
                return
        self.drop(link)

    def drop(self, link: Link) -> None:
        self.links.remove(link)
        for end in (link.caller, link.node):
            self.selector.unregister(end)
            end.close()


@contextlib.contextmanager
def relay() -> Iterator[Relay]:
    running = Relay()
    running.thread.start()
    try:
        yield running
    finally:
        running.close()
