"""The server loop and shell commands, over a real socket."""

import json
import os
import socket
import threading

from quorate_node import serve

from .support import PATIENCE, TestCase


def message(number, request, payload=b"", fence=None, seconds=PATIENCE):
    envelope = {"id": number, "seconds": seconds, "fence": fence, "request": request, "bytes": len(payload)}
    return json.dumps(envelope).encode() + b"\n" + payload


def shell(command, output_limit=1 << 20):
    return {"shell": {"command": command, "output_limit": output_limit}}


class Channel:
    """quorate's end of the channel to a running server."""

    def __init__(self, test):
        self.socket, theirs = socket.socketpair()
        self.socket.settimeout(PATIENCE)
        self.responses = self.socket.makefile("rb")
        requests, responses = theirs.makefile("rb"), theirs.makefile("wb")
        self.thread = threading.Thread(target=serve.Server(requests, responses).serve, daemon=True)
        self.thread.start()
        for stream in (theirs, requests, responses, self.socket, self.responses):
            test.addCleanup(stream.close)
        test.addCleanup(self.end_input)
        self.send = self.socket.sendall

    def end_input(self):
        self.socket.shutdown(socket.SHUT_WR)

    def receive(self):
        envelope = json.loads(self.responses.readline())
        return envelope["id"], envelope["response"], self.responses.read(envelope["bytes"])

    def call(self, *args, **kwargs):
        self.send(message(1, *args, **kwargs))
        return self.receive()[1:]

    def exits(self, seconds=PATIENCE):
        self.thread.join(seconds)
        return not self.thread.is_alive()


class ServeTest(TestCase):
    def test_a_later_request_overtakes_a_blocked_one(self):
        channel, fifo = Channel(self), self.path("fifo")
        os.mkfifo(fifo)
        channel.send(message(1, shell(f"cat {fifo}")) + message(2, shell("cat"), b"second"))
        self.assertEqual(channel.receive()[::2], (2, b"second"))
        self.write("fifo", "first")
        self.assertEqual(channel.receive()[::2], (1, b"first"))

    def test_a_truncated_request_is_not_performed(self):
        whole = message(1, shell(f"touch {self.path('performed')}"), b"input")
        for length in (0, 1, whole.index(b"\n"), whole.index(b"\n") + 1, len(whole) - 1, len(whole)):
            channel = Channel(self)
            channel.send(whole[:length])
            channel.end_input()
            self.assertTrue(channel.exits())
            self.assertEqual(os.path.exists(self.path("performed")), length == len(whole), f"cut at {length}")

    def test_a_request_finishes_after_the_input_ends(self):
        channel, fifo = Channel(self), self.path("fifo")
        os.mkfifo(fifo)
        channel.send(message(1, shell(f"cat {fifo}")))
        channel.end_input()
        # Opening blocks until the command runs.
        with open(fifo, "wb") as writer:
            self.assertFalse(channel.exits(0.05))
            writer.write(b"finished")
        self.assertEqual(channel.receive()[2], b"finished")
        self.assertTrue(channel.exits())

    def test_an_idle_server_exits(self):
        self.patch(serve, "IDLE_SECONDS", 0.02)
        self.assertTrue(Channel(self).exits())

    def test_a_fenced_request_needs_the_lock(self):
        self.patch(serve, "LOCK_HOLDER", self.path("holder"))
        channel, request = Channel(self), shell(f"touch {self.path('performed')}")
        self.assertEqual(channel.call(request, fence="abc"), ("fenced", b""))
        self.write("holder", '{"token": "abcdef"}\n')
        self.assertEqual(channel.call(request, fence="abc"), ("fenced", b""))
        self.assertFalse(os.path.exists(self.path("performed")))
        self.assertEqual(channel.call(request, fence="abcdef")[0]["shell"]["code"], 0)
        self.assertTrue(os.path.exists(self.path("performed")))

    def test_a_cleanup_can_wait_for_a_fenced_request(self):
        self.patch(serve, "LOCK_HOLDER", self.path("holder"))
        self.write("holder", '{"token": "abc"}\n')
        channel, cleanup = Channel(self), f"flock --nonblock {os.path.dirname(self.path('holder'))} true"
        self.assertEqual(channel.call(shell(cleanup), fence="abc")[0]["shell"]["code"], 1)
        self.assertEqual(channel.call(shell(cleanup))[0]["shell"]["code"], 0)

    def test_a_failed_request_leaves_the_channel_usable(self):
        channel = Channel(self)
        self.assertEqual(channel.call({"other": {}}), ({"failed": {"message": "ValueError: unknown request: other"}}, b""))
        self.assertEqual(channel.call(shell("printf ok"))[1], b"ok")

    def test_a_command_gets_its_input_and_returns_both_outputs(self):
        data = bytes(range(256)) * 1200
        response, output = Channel(self).call(shell("cat; printf error >&2; exit 3"), data)
        self.assertEqual((response["shell"]["code"], response["shell"]["stdout_bytes"]), (3, len(data)))
        self.assertEqual(output, data + b"error")

    def test_a_command_may_ignore_its_input(self):
        self.assertEqual(Channel(self).call(shell("printf ok"), bytes(1 << 20))[1], b"ok")

    def test_a_command_is_stopped_at_its_limits(self):
        channel = Channel(self)
        response, output = channel.call(shell("yes", output_limit=1000))
        self.assertEqual((response["shell"]["overflow"], output), (True, b""))
        self.assertEqual(channel.call(shell("sleep 60"), seconds=1)[0]["shell"]["code"], 124)
