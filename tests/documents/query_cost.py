"""Measures search at production size: query_cost.py EVALD PREVIOUS. ONLY=vectors or ONLY=text runs one half."""

import contextlib
import multiprocessing
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time

os.environ["OPENBLAS_NUM_THREADS"] = "1"

import hnswlib  # noqa: E402
import numpy as np  # noqa: E402
import redis  # noqa: E402

VECTORS, DIMENSIONS, DOCUMENTS, WORDS = 100_000, 768, 300_000, 60
TEXT = "text | evald | other evald | to other"
random = np.random.default_rng(1)
tables = {}


@contextlib.contextmanager
def serve(binary):
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        port = s.getsockname()[1]
    with tempfile.TemporaryDirectory() as directory:
        command = [binary, "serve", "--addr", f"127.0.0.1:{port}", "--dir", directory, "--appendfsync", "everysec"]
        process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            client = redis.Redis(port=port)
            while True:
                assert process.poll() is None, f"{binary} has not started"
                with contextlib.suppress(redis.RedisError):
                    client.dbsize()
                    break
                time.sleep(0.1)
            client.port = port
            yield client
        finally:
            process.kill()
            process.wait()


def load(client, items):
    pipeline = client.pipeline(transaction=False)
    for key, fields in items:
        pipeline.hset(key, mapping=fields)
        if len(pipeline) == 500:
            pipeline.execute()
    pipeline.execute()


def cpu(client):
    info = client.info("cpu")
    return info["used_cpu_sys"] + info["used_cpu_user"]


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2], strict=True))


def await_index(client, name):
    while True:
        info = pairs(client.execute_command("FT.INFO", name))
        if not int(info[b"indexing"]) and not pairs(info.get(b"vector_stats", [])).get(b"graph_backlog"):
            return
        time.sleep(0.1)


def build(client, name, *definition):
    """Returns the CPU seconds of the server."""
    before = cpu(client)
    client.execute_command("FT.CREATE", name, *definition)
    await_index(client, name)
    return cpu(client) - before


def alternate(inputs, *functions):
    """Returns each function's median ms, and its results."""
    times, results = [[] for _ in functions], [[] for _ in functions]
    for x in inputs:
        for i, function in enumerate(functions):
            start = time.perf_counter()
            results[i].append(function(x))
            times[i].append(1000 * (time.perf_counter() - start))
    return [statistics.median(t) for t in times], results


def record(header, *cells):
    tables.setdefault(header, []).append(" | ".join(map(str, cells)))


def row(name, ours, theirs, unit, header="vectors | evald | peer | to peer"):
    """Records two costs. The ratio is above 1 if evald is better."""
    record(header, name, f"{ours:.3g} {unit}", f"{theirs:.3g} {unit}", f"{theirs / ours:.2f}x")


def memory(client, name):
    record("data | MB", name, client.info("memory")["used_memory"] >> 20)


def knn(index, vector, options=""):
    return [
        "FT.SEARCH",
        index,
        f"*=>[KNN 10 @v $v {options}]",
        "NOCONTENT",
        "PARAMS",
        2,
        "v",
        vector.tobytes(),
        "DIALECT",
        2,
    ]


def loop(port, request, stop):
    client = redis.Redis(port=port)
    while not stop.is_set():
        client.execute_command(*request)


def writer_during(client, name, request, prefix):
    def write():
        times, end = [], time.perf_counter() + 1
        while (start := time.perf_counter()) < end:
            client.hset(f"{prefix}{len(times) * 7919 % VECTORS}", "views", len(times))
            times.append(time.perf_counter() - start)
        return times

    shares, tails = [], []
    for _ in range(3):
        alone, stop = write(), multiprocessing.Event()
        reader = multiprocessing.Process(target=loop, args=(client.port, request, stop))
        reader.start()
        time.sleep(0.5)
        times = write()
        stop.set()
        reader.join()
        shares.append(len(times) / len(alone))
        tails.append(1000 * np.quantile(times, 0.99))
    share, tail = statistics.median(shares), statistics.median(tails)
    record("writer during | to its rate alone | p99 ms", name, f"{share:.2f}x", f"{tail:.2f}")


def vectors(binary):
    centers, projection = random.normal(size=(200, 32)), random.normal(size=(32, DIMENSIONS))

    def sample(n):
        v = ((centers[random.integers(200, size=n)] + 0.6 * random.normal(size=(n, 32))) @ projection).astype(
            np.float32
        )
        return v / np.linalg.norm(v, axis=1, keepdims=True)

    data, queries = sample(VECTORS), sample(100)
    field = ["TYPE", "FLOAT32", "DIM", DIMENSIONS, "DISTANCE_METRIC", "COSINE"]
    with serve(binary) as client:

        def search(index, options=""):
            return lambda q: {int(key[2:]) for key in client.execute_command(*knn(index, q, options))[1:]}

        def scan(q):
            return set(np.argpartition(-(data @ q), 10)[:10].tolist())

        def compare_graphs(name):
            truth = [scan(q) for q in queries]
            times, found = alternate(
                queries, search("graph", "EF_RUNTIME 50"), lambda q: set(peer.knn_query(q, 10)[0][0].tolist())
            )
            recalls = [sum(len(a & b) for a, b in zip(f, truth, strict=True)) / 10 / len(truth) for f in found]
            row(f"{name}, recall {recalls[0]:.3f} and {recalls[1]:.3f}", *times, "ms")

        load(client, ((f"v:{i}", {"v": v.tobytes()}) for i, v in enumerate(data)))
        memory(client, "vectors")
        build(client, "flat", "SCHEMA", "v", "VECTOR", "FLAT", 6, *field)
        memory(client, "with an exact index")
        times, found = alternate(queries[:31], search("flat"), scan)
        assert found[0] == found[1], "the exact search is not exact"
        row("exact KNN against numpy", *times, "ms")
        writer_during(client, "exact KNN", knn("flat", queries[0]), "v:")
        client.execute_command("FT.DROPINDEX", "flat")

        ours = build(client, "graph", "SCHEMA", "v", "VECTOR", "HNSW", 10, *field, "M", 16, "EF_CONSTRUCTION", 100)
        memory(client, "with an HNSW index")
        peer, start = hnswlib.Index("cosine", DIMENSIONS), time.process_time()
        peer.init_index(VECTORS, M=16, ef_construction=100)
        peer.set_num_threads(1)
        peer.add_items(data)
        peer.set_ef(50)
        row("HNSW build against hnswlib", ours, time.process_time() - start, "CPU s")
        compare_graphs("HNSW against hnswlib")
        writer_during(client, "HNSW queries", knn("graph", queries[0], "EF_RUNTIME 50"), "v:")
        data[::2] = sample(VECTORS // 2)
        load(client, ((f"v:{i}", {"v": data[i].tobytes()}) for i in range(0, VECTORS, 2)))
        await_index(client, "graph")
        peer.add_items(data[::2], np.arange(0, VECTORS, 2))
        compare_graphs("the same after replacing half of the vectors")


def text(binary, previous):
    letters = np.array(list("abcdefghijklmnopqrstuvwxyz"))
    words = np.array(["".join(random.choice(letters, random.integers(4, 10))) for _ in range(50_000)])
    weights = 1 / np.arange(10, 10 + len(words))
    stream = random.choice(len(words), 2 * DOCUMENTS * WORDS, p=weights / weights.sum())
    ends = np.cumsum(random.integers(WORDS // 3, WORDS * 5 // 3, size=DOCUMENTS + 1))
    documents = [
        (
            f"d:{i}",
            {
                "title": " ".join(words[stream[a : a + 5]]),
                "body": " ".join(words[stream[a + 5 : b]]),
                "n": i * 7919 % DOCUMENTS,
            },
        )
        for i, (a, b) in enumerate(zip(ends, ends[1:], strict=False))
    ]
    schema = ["SCHEMA", "title", "TEXT", "WEIGHT", "2", "body", "TEXT", "n", "NUMERIC", "SORTABLE"]
    with serve(binary) as client, serve(previous) as old:
        for c in client, old:
            load(c, documents)
        row("building the text index", build(client, "i", *schema), build(old, "i", *schema), "CPU s", TEXT)
        queries = {
            "a common word": [words[0]],
            "an OR of eight words": ["|".join(words[:8])],
            "* with SORTBY": ["*", "SORTBY", "n"],
        }
        for name, query in queries.items():
            times, replies = alternate(
                [query] * 11, *(lambda q, c=c: c.execute_command("FT.SEARCH", "i", *q) for c in (client, old))
            )
            assert replies[0][0][0] == replies[1][0][0], "the totals differ"
            row(f"{name}, {replies[0][0][0]:,} hits", *times, "ms", TEXT)
        writer_during(client, "the OR of eight words", ["FT.SEARCH", "i", *queries["an OR of eight words"]], "d:")
        writer_during(
            client,
            "an aggregation",
            ["FT.AGGREGATE", "i", "*", "LOAD", "1", "title", "GROUPBY", "0", "REDUCE", "COUNT_DISTINCT", "1", "@title"],
            "d:",
        )


if __name__ == "__main__":
    if os.environ.get("ONLY") != "text":
        vectors(sys.argv[1])
    if os.environ.get("ONLY") != "vectors":
        text(sys.argv[1], sys.argv[2])
    for header, rows in tables.items():
        print(f"\n| {header} |", "|---" * len(header.split("|")) + "|", *(f"| {r} |" for r in rows), sep="\n")
