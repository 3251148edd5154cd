"""Health checks at the S3 port."""

from harness import eventually

from support.temporary import TemporaryServer

PATHS = ["/health/live", "/minio/health/live", "/health/ready", "/minio/health/ready", "/",
         "/minio/health/cluster/read", "/minio/health/cluster"]


def test_each_health_check_fails_when_its_condition_does(start):
    store = start()
    gateway = TemporaryServer(store.binary, ["--admin-listen", "127.0.0.1:0"])
    gateway.command = ["gateway", "--meta", store.ready["address"], "--secret", f"{store.data}/secret"]

    def pass_only(count):
        def check():
            statuses = [store.fetch("GET", gateway.ready["s3"] + path).status for path in PATHS]
            assert statuses == [200] * count + [503] * (len(PATHS) - count)

        eventually(check)

    with gateway:
        pass_only(7)
        store.cairn("policy", "set", "WIDE", "ec/algo=rs_vand,k=4,m=4", "--default")
        pass_only(6)
        store.cairn("policy", "set", "WIDER", "ec/algo=rs_vand,k=8,m=2", "--default")
        pass_only(5)
        store.stop()
        pass_only(2)
        store.start()
    assert not gateway.faults()
