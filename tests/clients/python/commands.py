"""The driver's commands. Each is a method that takes the command's fields as arguments."""

import collections
import contextlib

import google.protobuf
import grpc

import observers
import rasputin
import wire
from rasputin.aio import Client


class OwnError(Exception):
    """The error of a transaction's function or of an object's source."""


class FailingFile:
    def __init__(self, file, size):
        self._file, self._left = file, size

    def read(self, size):
        if not self._left:
            raise OwnError
        data = self._file.read(min(size, self._left))
        self._left -= len(data)
        return data


async def repeat(attempts, call):
    for _ in range(attempts - 1):
        with contextlib.suppress(rasputin.RasputinError):
            return await call()
    return await call()


async def with_stray(call, *positional, stray=None, **fields):
    arguments = [fields.pop(name) for name in positional]
    if stray == "argument":
        arguments.append({"collection": "other"})
    elif stray == "option":
        fields["dry_run"] = True
    try:
        return await call(*arguments, **fields)
    except TypeError as error:
        raise rasputin.InvalidArgumentError(str(error)) from None


def taken(fields, *names):
    return {name: fields.pop(name) for name in names if name in fields}


class Commands:
    def __init__(self, runner):
        self._runner = runner
        self._client = self._cursor = self._lease = self._lock = self._cache = None

    async def answer(self, command):
        if command["op"] == "parallel":
            return {"ok": await self._runner.in_parallel(command["commands"])}
        fields = wire.arguments(command)
        try:
            return {"ok": wire.result(await getattr(self, fields.pop("op"))(**fields))}
        except rasputin.RasputinError as error:
            return wire.outcome(error)

    async def hello(self):
        runtime = f"grpcio {grpc.__version__}, protobuf {google.protobuf.__version__}"
        return {"runtime": runtime, "fork": self._runner.fork_support}

    async def connect(self, routing=False, usual_routing=False, observed=False, **options):
        await self.close()
        self._lines = observers.collect_lines(observed)
        if not usual_routing:
            options["routing"] = routing
        self._client = Client(interceptors=self._runner.interceptors if observed else (), **options)

    async def logged(self):
        return self._lines

    async def close(self):
        if self._client:
            await self._client.close()

    async def get(self, **fields):
        return await self._client.get(**fields)

    async def set(self, **fields):
        return await with_stray(self._client.set, "key", "value", **fields)

    async def cas(self, **fields):
        return await self._client.compare_and_set(**fields)

    async def delete(self, **fields):
        return await self._client.delete(**fields)

    async def atomic_add(self, **fields):
        return {"sum": await self._client.add(**fields)}

    async def count(self, **fields):
        return {"count": await self._client.count(**fields)}

    async def delete_interval(self, **fields):
        return {"count": await with_stray(self._client.delete_interval, **fields)}

    async def batch(self, operations, **options):
        results = await self._client.batch([wire.operation(**one) for one in operations], **options)
        return list(map(wire.outcome, results))

    async def pipeline(self, operations, unread=False, close_client=False, **shared):
        started = []
        async with self._client.pipeline(**taken(shared, "timeout", "unordered")) as pipeline:
            for fields in operations:
                start = getattr(pipeline, fields.pop("op").replace("cas", "compare_and_set"))
                try:
                    started.append(await start(**shared | fields))
                except rasputin.RasputinError as error:
                    if unread:
                        raise
                    started.append(error)
            if not unread:
                return [wire.outcome(await self._runner.outcome(one)) for one in started]
            if close_client:
                await self.close()

    async def _open(self, cursor, convert=lambda item: item):
        await self.stop()
        self._cursor, self._convert = cursor, convert

    async def next(self, count):
        items = []
        try:
            while len(items) < count:
                items.append(self._convert(await anext(self._cursor)))
        except StopAsyncIteration:
            return {"items": items, "ended": True}
        except rasputin.RasputinError as error:
            return {"items": items, "ended": True, "error": wire.error(error)}
        return {"items": items, "ended": False}

    async def stop(self):
        if self._cursor:
            await self._cursor.close()

    async def scan(self, **options):
        await self._open(self._client.scan(**options))

    async def subscribe(self, subscriber=None, **options):
        batches = await self._client.subscribe(name=subscriber, **options)
        given = self._batches = collections.deque(maxlen=100 if subscriber else 1)

        def convert(batch):
            given.append(batch)
            return wire.with_position(batch)

        await self._open(batches, convert)

    async def acknowledge(self, back=0):
        await self._cursor.acknowledge(self._batches[-1 - back])

    async def create_subscriber(self, subscriber, **options):
        return wire.subscriber(await self._client.create_subscriber(subscriber, **options))

    async def list_subscribers(self, **options):
        return list(map(wire.subscriber, await self._client.list_subscribers(**options)))

    async def remove_subscriber(self, subscriber, **options):
        return {"found": await self._client.remove_subscriber(subscriber, **options)}

    async def watch(self, **options):
        await self._open(self._client.watch(**options))

    async def wait_for_change(self, key=None, prefix=None, after=None, **options):
        return await self._client.wait_for_change(
            key or rasputin.Interval(prefix=prefix), after=after and int(after), **options
        )

    async def snapshot(self, prefix=None, collection="", **options):
        interval = rasputin.Interval(prefix=prefix, collection=collection)
        return {"version": await self._client.snapshot(interval, **options)}

    async def commit(self, comparisons=(), operations=(), otherwise=(), appends=(), **shared):
        options = taken(shared, "timeout", "idempotency_key")
        result = await self._client.commit(
            [wire.operation(**shared | one) for one in operations],
            when=[wire.comparison(**shared | one) for one in comparisons],
            otherwise=[wire.operation(**shared | one) for one in otherwise],
            appends=[rasputin.Append(**wire.with_records(one)) for one in appends],
            **options,
        )
        return wire.result(result) | {"results": list(map(wire.outcome, result.results))}

    async def transaction(self, steps, swallow=False, **shared):
        options = taken(shared, "timeout", "idempotency_key", "read_only", "collections")
        reads_of_runs, failed = [], False

        async def function(transaction):
            reads_of_runs.append([])
            for step in steps:
                with contextlib.suppress(*[rasputin.RasputinError] * swallow):
                    await self._step(transaction, reads_of_runs[-1], **shared | step)

        try:
            await self._client.transaction(function, **options)
        except OwnError:
            failed = True
        return {
            "runs": len(reads_of_runs),
            "failed": failed,
            "reads": reads_of_runs[-1],
            "all_reads": [read for reads in reads_of_runs for read in reads],
        }

    async def _step(self, transaction, reads, op, amount=0, **fields):
        if op == "get":
            reads.append(await transaction.get(**fields))
        elif op == "get_many":
            reads += await transaction.get_many(**fields)
        elif op == "get_at_once":
            reads += await self._runner.at_once(transaction.get, fields["keys"])
        elif op == "sleep":
            await self._runner.sleep(fields["wait"])
        elif op == "scan":
            rows = await transaction.scan(**fields)
            reads.append([{"key": key, "value": value} for key, value in rows.items()])
        elif op == "add":
            transaction.set(value=str(int(await transaction.get(**fields) or 0) + amount), **fields)
        elif op == "atomic_add":
            transaction.add(amount=amount, **fields)
        elif op == "log_append":
            transaction.append(**wire.with_records(fields))
        elif op == "require":
            transaction.require(wire.comparison(**fields))
        elif op == "log_set_position":
            transaction.set_position(rasputin.SetPosition(**fields))
        elif op == "fail":
            raise OwnError
        else:
            getattr(transaction, op)(**fields)

    async def lease_grant(self, **fields):
        self._lease = await self._client.grant_lease(**fields)
        return {"lease": self._lease.id}

    async def lease_lost(self, wait=0):
        return await self._lease.wait_lost(wait)

    async def lease_revoke(self, **options):
        await self._lease.revoke(**options)

    async def lease_abandon(self):
        await self._lease.abandon()

    async def lease_describe(self, **fields):
        return await self._client.describe_lease(**fields)

    async def lease_list(self, **options):
        leases = self._client.list_leases(**options)
        return [wire.result(one) | {"lease": one.id} async for one in leases]

    async def lock(self, key, holder=b"", campaign=False, collection="", **options):
        if campaign:
            election = self._client.election(key, collection=collection)
            lock = await election.campaign(holder, **options)
        else:
            lock = await self._client.lock(key, holder, collection=collection, **options)
        self._lock = lock or self._lock
        return lock and {"token": lock.token}

    async def lock_lost(self, wait=0):
        return await self._lock.wait_lost(wait)

    async def lock_set(self, timeout=None, **fields):
        write = rasputin.Set(**fields)
        done = await self._client.commit([write], when=[self._lock.guard], timeout=timeout)
        return {"success": done.success, "version": done.version}

    async def unlock(self, **options):
        await self._lock.release(**options)

    async def leader(self, timeout=None, **fields):
        return await self._client.election(**fields).leader(timeout=timeout)

    async def observe(self, timeout=None, **fields):
        await self._open(self._client.election(**fields).observe(timeout=timeout))

    async def cache_open(self, **fields):
        if self._cache:
            await self._cache.close()
        self._cache = await self._client.cache(**fields)

    async def cache_rows(self, version=0, wait=0):
        await self._cache.wait_for(version, wait)
        return [{"key": key, "value": value} for key, value in self._cache.rows().items()]

    async def cache_get(self, key):
        return self._cache.get(key)

    async def produce(self, collection, records, close_client=False, hand_back=False, **fields):
        try:
            async with self._client.logs(collection).producer(**fields) as producer:
                for record in wire.records(records):
                    await producer.send(record)
                if close_client:
                    await self.close()
        except rasputin.RasputinError:
            if not hand_back:
                raise
            return {"appended": producer.appended, "unconfirmed": producer.unconfirmed}
        return {"appended": producer.appended}

    async def end_unclosed(self, collection="", stream=None, records=(), operations=(), **fields):
        if records:
            producer = self._client.logs(collection).producer(stream)
            for record in wire.records(records):
                await producer.send(record)
        if operations:
            pipeline = self._client.pipeline()
            for one in operations:
                await getattr(pipeline, one.pop("op").replace("cas", "compare_and_set"))(**one)
        if cells := fields.get("cells"):
            self._recorder_with(collection, cells)

    async def member(self, collection, **fields):
        def keep(delivery):
            self._delivery = delivery
            return delivery

        await self._open(self._client.logs(collection).member(**fields), keep)

    async def member_commit(self, key, amount, steps=(), timeout=None):
        async def function(transaction):
            await self._step(transaction, [], "add", amount, key=key)
            for step in steps:
                await self._step(transaction, [], **step)
            transaction.set_position(self._delivery.position)

        await self._client.transaction(function, timeout=timeout)

    async def create_collection(self, collection, options=(), **fields):
        await self._client.create_collection(collection, **fields, **wire.options(**dict(options)))

    async def update_collection(self, collection, options, **fields):
        await self._client.update_collection(collection, **fields, **wire.options(**options))

    async def get_collection(self, collection, **fields):
        return wire.collection(await self._client.get_collection(collection, **fields))

    async def list_collections(self, **fields):
        listed = await self._client.list_collections(**fields)
        return list(map(wire.collection, listed.collections))

    async def drop_collection(self, collection, **options):
        await self._client.drop_collection(collection, **options)

    async def log_append(self, collection, records, **fields):
        return await self._client.logs(collection).append(records=wire.records(records), **fields)

    async def log_read(self, collection, **fields):
        await self._open(await self._client.logs(collection).read(**fields), wire.with_position)

    async def log_trim(self, collection, **fields):
        return {"oldest_offset": await self._client.logs(collection).trim(**fields)}

    async def log_describe(self, collection, **fields):
        return await self._client.logs(collection).describe(**fields)

    async def log_list(self, collection, **fields):
        await self._open(
            self._client.logs(collection).list(**fields), lambda name: {"stream": name}
        )

    async def log_set_position(self, collection, **fields):
        return await self._client.logs(collection).set_position(**fields)

    async def log_join(self, collection, partition=None, **fields):
        await self._client.logs(collection).join(**fields)

    async def log_claim(self, collection, **fields):
        return await self._client.logs(collection).claim(**fields)

    async def log_release(self, collection, lease=None, **fields):
        await self._client.logs(collection).release(**fields)

    async def object_put(self, collection, data=b"", path=None, fail_after=None, **fields):
        objects = self._client.objects(collection)
        attempts, skip = fields.pop("attempts", 1), fields.pop("skip", 0)
        with open(path, "rb") if path else contextlib.nullcontext(data) as source:
            if skip:
                source.seek(skip)
            if fail_after is not None:
                source = FailingFile(source, fail_after)
            try:
                return await repeat(attempts, lambda: objects.put(data=source, **fields))
            except OwnError:
                return {"failed": True}

    async def object_get(self, collection, path, attempts=1, skip=0, **fields):
        objects = self._client.objects(collection)
        with open(path, "wb") as file:
            if skip:
                file.seek(skip)
            return await repeat(attempts, lambda: objects.download(into=file, **fields))

    async def object_stat(self, collection, **fields):
        return await self._client.objects(collection).stat(**fields)

    async def object_delete(self, collection, **fields):
        return await self._client.objects(collection).delete(**fields)

    async def object_list(self, collection, **fields):
        objects = self._client.objects(collection)
        listing = objects.list_by_folder if "delimiter" in fields else objects.list
        await self._open(listing(**fields))

    async def timeseries_record(self, collection, cells, **options):
        measurements = [wire.measurement(**cell) for cell in cells]
        return await self._client.timeseries(collection).record(measurements, **options)

    def _recorder_with(self, collection, cells):
        recorder = self._client.timeseries(collection).recorder()
        for cell in cells:
            for value in cell["values"]:
                recorder.series(cell["metric"], cell.get("labels")).add(value)
        return recorder

    async def timeseries_recorder(self, collection, cells):
        recorder, failed = self._recorder_with(collection, cells), False
        try:
            await recorder.close()
        except rasputin.RasputinError:
            failed = True
        return {"lost": recorder.lost, "failed": failed}

    async def timeseries_query(self, collection, conditions=(), **fields):
        where = [rasputin.LabelCondition(**condition) for condition in conditions]
        return await self._client.timeseries(collection).query(where=where, **fields)

    async def timeseries_delete(self, collection, conditions=(), **fields):
        where = [rasputin.LabelCondition(**condition) for condition in conditions]
        return await self._client.timeseries(collection).delete_series(where=where, **fields)

    async def timeseries_scan(self, collection, metric_prefix="", **options):
        await self._open(self._client.timeseries(collection).scan(prefix=metric_prefix, **options))

    async def timeseries_metrics(self, collection, metric_prefix="", **options):
        series = self._client.timeseries(collection)
        return await series.list_metrics(prefix=metric_prefix, **options)
