#!/usr/bin/python3
"""The errors that S3's documents describe, and servers that depart from them."""

import threading

from tests.harness import network
from tests.system.storage import scripted_s3
from tests.system.storage.scripted_s3 import HANG_UP, Answer, error


def page(entries, token=""):
    return Answer(200, f"<ListBucketResult>{entries}<IsTruncated>{str(bool(token)).lower()}"
                  f"</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>"
                  "</ListBucketResult>".encode())


class RequestTest(scripted_s3.Test):
    def test_passing_faults_are_repeated(self):
        storage = self.open()
        for fault in (error(503, "SlowDown"), error(200, "InternalError"), Answer(502, b"<html>"),
                      error(409, "OperationAborted"), error(400, "RequestTimeout"), Answer(429),
                      error(400, "BadDigest"), Answer(200, b"Welcome"), Answer(404), HANG_UP):
            self.server.script = [fault]
            storage("write", "file", repr(fault))
            self.assertEqual(storage.read("file").decode(), repr(fault))

    def test_attempts_are_few_and_share_a_connection(self):
        self.server.outage = error(503, "SlowDown")
        with self.refused("cannot list s3://backups/p: .*SlowDown", "UNAVAILABLE"):
            self.open().names()
        self.assertIn(len(self.server.requests), range(2, 6))
        self.assertEqual(len({request.port for request in self.server.requests}), 1)

    def test_lasting_faults_say_what_to_do(self):
        storage = self.open()
        for fault, advice in (
                (error(403, "AccessDenied", "<Message>a\nb</Message>"), r"a\\nb.*s3:GetObject"),
                (error(403, "InvalidObjectState"), "archive class"),
                (Answer(302, b"", {"Location": "/backups/p/other"}), "AWS_ENDPOINT_URL"),
                (Answer(206, b"ab", {"Content-Range": "bytes 0-1/9"}), "wrong part"),
                (Answer(200, bytes(66 << 20)), "too long")):
            self.server.script = [fault]
            with self.refused(advice):
                storage.read("file")

    def test_a_body_that_is_cut_off_is_read_again(self):
        self.server.script = [Answer(200, b"012", {"Content-Length": "6"}), Answer(200, b"012345")]
        self.assertEqual(self.open().read("file", 2, 3), b"234")

    def test_a_stalled_request_is_given_up(self):
        over = threading.Event()
        self.addCleanup(over.set)
        self.server.script = [lambda _: over.wait() and HANG_UP]
        with self.refused("too slow", "UNAVAILABLE"):
            self.open().read("file")

    def test_the_region_and_the_time_are_learned(self):
        storage = self.open()
        for refusal, scope in (
                (Answer(301, b"", {"x-amz-bucket-region": "eu-west-1"}), "/eu-west-1/"),
                (error(400, "AuthorizationHeaderMalformed", "<Region>far</Region>"), "/far/"),
                (Answer(403, b"", {"Date": "Tue, 03 Feb 2015 12:00:00 GMT"}), "/20150203/far/")):
            self.server.script = [refusal]
            for _ in range(2):
                storage.names()
                self.assertIn(scope, self.server.requests[-1].headers["authorization"])

    def test_a_list_goes_on_after_empty_and_malformed_pages(self):
        self.server.script = [
            page("<Contents><Key>p/</Key></Contents><Contents><Key>p/x+&amp;</Key></Contents>",
                 "1"),
            Answer(200, b"<ListBucketResult>"), page("<a>" * 99 + "</a>" * 99), page("", "a+/="),
            Answer(200, b"<!DOCTYPE a []><ListBucketResult/>"),
            page("<EncodingType>url</EncodingType><Contents><Key>p/a+%2B</Key></Contents>")]
        self.assertEqual(self.open().names(), ["a +", "x+&"])
        self.assertIn("continuation-token=a%2B%2F%3D&", self.server.requests[-1].target)
        self.server.outage = page("", "again")
        with self.refused("cannot continue"):
            self.open().names()

    def test_removals_go_in_batches_whose_errors_count(self):
        def result(code):
            return Answer(200, b"<DeleteResult>%s</DeleteResult>" % error(0, code).body)
        storage = self.open()
        self.server.script = [result("InternalError"), result("NoSuchKey")]
        storage("remove", *range(1001))
        self.assertEqual([one.body.count(b"<Key>") for one in self.server.requests],
                         [1000, 1000, 1])
        self.server.script = [result("AccessDenied")]
        with self.refused("s3:DeleteObject"):
            storage("remove", "file")
        storage("write", "file", "text")
        self.server.script = [error(501, "NotImplemented")]
        storage("remove", "absent", "file")
        self.assertEqual(self.server.objects, {})


class WriterTest(scripted_s3.Test):
    def test_a_lost_answer_is_resolved_by_reading(self):
        storage, server = self.locked(), self.server
        for name, fault in enumerate((HANG_UP, error(500, "InternalError"))):
            server.script = [server.serve, lambda request: server.serve(request) and fault]
            storage("swap", name, "text")
            self.assertEqual(server.requests[-1].method, "GET")
        server.script = [server.serve, error(409, "ConditionalRequestConflict")]
        storage("swap", "M", "last")
        self.assertEqual(storage.read("M"), b"last")

    def test_a_rival_between_the_read_and_the_write_wins(self):
        storage, server = self.locked(), self.server
        server.script = [server.serve, lambda request: server.objects.update(
            {request.target: b"theirs"}) or server.serve(request)]
        with self.refused("", "ALREADY_EXISTS"):
            storage("swap", "M", "mine")
        self.assertEqual(storage.read("M"), b"theirs")

    def test_changes_are_noticed_on_servers_without_conditions(self):
        for self.server.conditions in ("ignored", "rejected", "never true"):
            storage = self.locked()
            storage("swap", "M", "first")
            storage("swap", "M", "theirs", "first")
            for expected in ([], ["first"]):
                with self.refused("", "ALREADY_EXISTS"):
                    storage("swap", "M", "late", *expected)
            self.assertEqual(self.server.objects.pop("/backups/p/M"), b"theirs")

    def test_only_writes_carry_the_headers_for_encryption(self):
        header = "x-amz-server-side-encryption"
        for variables, sent in ((dict(RASPUTIN_S3_ENCRYPTION="aes256"), ["AES256"]),
                                (dict(RASPUTIN_S3_KMS_KEY_ID="alias/a"), ["aws:kms", "alias/a"])):
            self.open(**variables)("swap", sent[0], "text")
            self.assertEqual([[value for name, value in request.headers.items() if header in name]
                              for request in self.server.requests[-2:]], [[], sent])
        with self.refused("set RASPUTIN_S3_ENCRYPTION to"):
            self.open(RASPUTIN_S3_ENCRYPTION="yes").names()


if __name__ == "__main__":
    network.main()
