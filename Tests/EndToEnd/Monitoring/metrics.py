"""The metrics, the alerts and Grafana's dashboard, by Prometheus' own tools."""
import json
import re
import shutil
import subprocess
import urllib.parse

from cluster import ROOT, end, fetch, free_port, require, wait

EXAMPLES = ROOT / "Docs/Examples"


class Prometheus:
    """With the example's configuration and alerts, once a second."""

    def __init__(self, cluster, gateway=None):
        self.port = free_port()
        text = (EXAMPLES / "prometheus/prometheus.yml").read_text().replace(": 5s", ": 1s")
        for node in cluster.nodes:
            text = text.replace(f"127.0.0.1:720{node.number}", f"{node.host}:{node.http}")
        text = text.replace('"127.0.0.1:7300"', f'"{gateway}"' if gateway else "")
        (cluster.home / "prometheus.yml").write_text(text)
        shutil.copy(EXAMPLES / "prometheus/alerts.yml", cluster.home)
        self.process = cluster.start("prometheus", [
            "prometheus", f"--config.file={cluster.home}/prometheus.yml", f"--storage.tsdb.path={cluster.home}/series-{self.port}",
            f"--web.listen-address=127.0.0.1:{self.port}"])
        wait("Prometheus has scraped all", lambda: fetch("127.0.0.1", self.port, "/-/ready") and len(self.query("ddbnode_info")) == 3)

    def query(self, expression):
        answer = fetch("127.0.0.1", self.port, "/api/v1/query?query=" + urllib.parse.quote(expression))
        require(answer, f"Prometheus does not take {expression}")
        return json.loads(answer)["data"]["result"]

    def firing(self, seconds=None):
        """Now, or at any time of the last seconds."""
        found = self.query('ALERTS{alertstate="firing"}' + (f"[{int(seconds * 1000)}ms]" if seconds else ""))
        return {series["metric"]["alertname"].removeprefix("Ddbnode") for series in found}


def promtool(*words, text=None):
    done = subprocess.run(["promtool", *words], input=text, text=True, capture_output=True, cwd=EXAMPLES / "prometheus")
    require(done.returncode == 0, f"promtool {' '.join(words)}: {done.stdout}{done.stderr}")


def run(cluster, _):
    port = free_port()
    gateway = cluster.start_gateway(f"127.0.0.1:{port}")
    wait("the gateway serves", lambda: fetch("127.0.0.1", port, "/health"))
    texts = [node.fetch("/metrics") for node in cluster.nodes] + [fetch("127.0.0.1", port, "/metrics")]
    for text in texts:
        promtool("check", "metrics", text=text)
    promtool("check", "config", "prometheus.yml")
    promtool("test", "rules", "alerts-test.yml")
    rules, tests, grafana = ((EXAMPLES / name).read_text() for name in ("prometheus/alerts.yml", "prometheus/alerts-test.yml", "grafana/ddbnode.json"))
    alerts = set(re.findall(r"alert: (\w+)", rules))
    require(alerts == set(re.findall(r"alertname: (\w+)", tests)), "an alert has no test")
    unknown = set(re.findall(r"ddbnode_\w+", rules + grafana)) - set(re.findall(r"(?m)^ddbnode_\w+", "".join(texts)))
    require(not unknown, f"no node has {unknown}")
    families = set(re.findall(r"# TYPE (\w+)", texts[0]))
    odd = families ^ set(re.findall(r"ddbnode_\w+", (ROOT / "Docs/Monitoring.md").read_text()))
    require(not odd, f"Docs/Monitoring.md and the nodes differ in {odd}")
    prometheus = Prometheus(cluster, f"127.0.0.1:{port}")
    wait("the rules know the gateway", lambda: prometheus.query("ddbnode:gateway:up == 1"))
    require(not prometheus.query('ALERTS{job="ddbnode-gateway"}'), "an alert concerns a gateway that is well")
    queries = [target["expr"] for panel in json.loads(grafana)["panels"] for target in panel["targets"]]
    for query in queries:
        wait(f"an answer to {query}", lambda: prometheus.query(re.sub(r"\$__\w+", "1m", query).replace("$job", "ddbnode")), 30)
    cluster.retire(gateway)
    wait("the gateway's alert fires", lambda: "GatewayDown" in prometheus.firing())
    end(prometheus.process)
    print(f"metrics: {len(families)} are clean, {len(alerts)} alerts pass their tests, {len(queries)} queries of Grafana's have answers")
