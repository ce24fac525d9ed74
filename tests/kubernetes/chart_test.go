package kubernetes

// What the chart renders and refuses.

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/evald/evald/internal/version"
)

const (
	podSpec       = "spec.template.spec."
	containerSpec = podSpec + "containers."
)

func TestDefaultsEqualManifest(t *testing.T) {
	got := render(t, *chart, "image: {tag: "+version.Release+"}")
	want := must(parse(must(os.ReadFile("../../packaging/kubernetes.yaml"))))
	if asJSON(got) != asJSON(want) {
		t.Errorf("the chart renders\n%s\nand kubernetes.yaml has\n%s", asJSON(got), asJSON(want))
	}
}

// copyChart makes a directory with the files of a chart or its package.
func copyChart(t *testing.T, chart, dir string) {
	t.Helper()
	if !strings.HasSuffix(chart, ".tgz") {
		if err := os.CopyFS(dir, os.DirFS(chart)); err != nil {
			t.Fatal(err)
		}
		return
	}
	writeFile(t, filepath.Join(dir, "Chart.yaml"), "")
	if out, err := exec.Command("tar", "-xf", chart, "-C", dir, "--strip-components=1").CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v: %s", chart, err, out)
	}
}

// parent returns a chart that depends on another, with the condition ALIAS.enabled.
func parent(t *testing.T, chart, alias string) string {
	dir := t.TempDir()
	copyChart(t, chart, filepath.Join(dir, "charts/evald"))
	writeFile(t, filepath.Join(dir, "Chart.yaml"), fmt.Sprintf(`{apiVersion: v2, name: shop, version: 1.0.0,
dependencies: [{name: evald, version: ">=0.0.0-0", alias: %[1]s, condition: %[1]s.enabled}]}`, alias))
	writeFile(t, filepath.Join(dir, "values.yaml"), alias+": {image: {repository: your-registry/evald}}")
	return dir
}

// identity returns what Kubernetes does not let an upgrade change, and what the nodes' names and secrets derive from.
func identity(r release, name string) string {
	set := r["StatefulSet/"+name]
	parts := []any{r["Service/"+name], r["PodDisruptionBudget/"+name]}
	for _, path := range []string{"metadata", "spec.serviceName", "spec.selector", "spec.podManagementPolicy", "spec.volumeClaimTemplates",
		"spec.replicas", "spec.template.metadata.labels", containerSpec + "name", containerSpec + "args"} {
		parts = append(parts, field(set, path))
	}
	for _, v := range r.statefulSet().container().Env {
		if slices.Contains([]string{"EVALD_CLUSTER_SECRET", "EVALD_REQUIREPASS", "EVALD_SHARDS"}, v.Name) {
			parts = append(parts, v)
		}
	}
	return asJSON(parts)
}

func TestUpgradeKeepsIdentity(t *testing.T) {
	reused := t.TempDir() // helm upgrade --reuse-values replaces the new defaults by the old ones
	copyChart(t, *chart, reused)
	writeFile(t, filepath.Join(reused, "values.yaml"), string(must(os.ReadFile(releasedChart+"/values.yaml"))))
	for _, values := range []string{
		"{}",
		"{shards: 2, secretName: other, antiAffinity: false, storage: {size: 1Ti, className: fast}, image: {pullSecrets: [a]}}",
		"{maxmemory: 100mb, resources: {requests: {memory: 170Mi}}, image: {tag: '1@sha256:" + strings.Repeat("0", 64) + "'}}",
		"{env: [{name: EVALD_HTTP_PORT, value: '8080'}, {name: EVALD_HTTP_BIND, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]}",
	} {
		for _, c := range []struct{ name, old, new, values, option string }{
			{"standalone", releasedChart, *chart, values, setRepository},
			{"with reused values", releasedChart, reused, values, setRepository},
			{"as a dependency", parent(t, releasedChart, "evald"), parent(t, *chart, "evald"), "evald: " + values, "--is-upgrade"},
			{"with an alias", parent(t, releasedChart, "db"), parent(t, *chart, "db"), "db: " + values, "--is-upgrade=false"},
		} {
			want := identity(must(template(t, c.old, "shop", c.values, c.option)), "shop")
			if r, err := template(t, c.new, "shop", c.values, c.option); err != nil {
				t.Errorf("%s, %s: %v", c.name, values, err)
			} else if got := identity(r, "shop"); got != want {
				t.Errorf("%s, %s: the upgrade gives\n%s\nwant\n%s", c.name, values, got, want)
			}
		}
	}
	if got, want := asJSON(render(t, reused, "")), asJSON(render(t, *chart, "")); got != want {
		t.Errorf("the values of 0.4.0 give\n%s\nwant the defaults\n%s", got, want)
	}
}

func TestDependency(t *testing.T) {
	shop := parent(t, *chart, "evald")
	for values, name := range map[string]string{"enabled: true": "shop", "nameOverride: db": "shop-db", "fullnameOverride: db": "db"} {
		r, err := template(t, shop, "shop", "evald: {"+values+"}")
		if err != nil {
			t.Errorf("%s: %v", values, err)
			continue
		}
		// No name, label or selector may differ from those of a release of that name.
		if got, want := asJSON(r), asJSON(must(template(t, *chart, name, "", setRepository))); got != want {
			t.Errorf("%s gives\n%s\nwant\n%s", values, got, want)
		}
	}
	if r, err := template(t, shop, "shop", "evald: {enabled: false}"); len(r) != 0 || err != nil {
		t.Errorf("a disabled dependency gives %v, %v; want nothing", r, err)
	}
	const disabled = "{enabled: false, serviceAccount: {create: true}, metrics: {podMonitor: {enabled: true}}}"
	if r, err := template(t, *chart, "shop", disabled); len(r) != 0 || err != nil {
		t.Errorf("a disabled release gives %v, %v; want nothing", r, err)
	}
}

func TestMemoryIncludesRaft(t *testing.T) {
	for _, c := range []struct{ shards, maxmemory, need int }{{0, 100, 202}, {3, 100, 606}, {0, 1000, 1232}} {
		for _, memory := range []int{c.need - 1, c.need} {
			values := fmt.Sprintf("{shards: %d, maxmemory: %dmb, resources: {requests: {memory: %[3]dMi}, limits: {memory: %[3]dMi}}}",
				c.shards, c.maxmemory, memory)
			_, err := template(t, *chart, "evald", values, setRepository)
			if refused := strings.Contains(fmt.Sprint(err), fmt.Sprintf("at least %dMi", c.need)); refused != (memory < c.need) ||
				!refused && err != nil {
				t.Errorf("%s: error %v; the limit must be %dMi", values, err, c.need)
			}
		}
	}
}

func TestRefusedValues(t *testing.T) {
	digest := "sha256:" + strings.Repeat("0", 64)
	for values, message := range map[string]string{
		"image: {repository: ''}":                                  "set image.repository",
		"image: {repository: 'evald:1'}":                           "/image/repository",
		"image: {digest: abc}":                                     "/image/digest",
		"image: {pullPolicy: always}":                              "/image/pullPolicy",
		"image: {tag: '1@" + digest + "', digest: " + digest + "}": "has a digest already",

		"shards: -1":                         "/shards",
		"shards: 3":                          "at least 3684Mi",
		"maxmemory: 1":                       "/maxmemory",
		"resources: {limits: {memory: 2Gi}}": "at least resources.requests.memory",
		"storage: {size: big}":               "/storage/size",
		"secretName: No_Name":                "/secretName",
		"{shards: 1, clientMode: sentinel}":  "shards need clientMode",
		"replicas: 2":                        "replicas",
		"enabled: 'false'":                   "/enabled",
		"nameOverride: a.b":                  "/nameOverride",
		"fullnameOverride: 1a":               "must start with a letter",
		"readinessDelaySeconds: -1":          "/readinessDelaySeconds",
		"tls: {enabled: true}":               "needs tls.secretName",
		"tls: {authClients: true}":           "needs tls.enabled",
		"tls: {secretName: a}":               "needs tls.enabled",
		"metrics: {passwordKey: cluster}":    "must not name the cluster secret",
		"podLabels: {app: other}":            "must not set app",
		"podLabels: {team: a b}":             "/podLabels/team",
		"podAnnotations: {port: 9121}":       "/podAnnotations/port",
		"tolerations: [{efect: NoSchedule}]": "/tolerations/0",
		"envFrom: [{name: archive}]":         "/envFrom/0",

		"nameOverride: " + strings.Repeat("a", 47):                                       "at most 52 characters",
		"serviceAccount: {annotations: {a: b}}":                                          "needs serviceAccount.create",
		"metrics: {podMonitor: {interval: soon}}":                                        "/metrics/podMonitor/interval",
		"env: [{name: EVALD_SHARDS}]":                                                    "must not set EVALD_SHARDS",
		"env: [{name: EVALD_HTTP_PORT, value: '0'}]":                                     "from 1 to 65535",
		"env: [{name: EVALD_HTTP_TLS, value: maybe}]":                                    "yes or no",
		"env: [{name: EVALD_HTTP_BIND, value: '127.0.0.1 ::1'}]":                         "remove EVALD_HTTP_BIND",
		"{env: [{name: EVALD_HTTP_PASSWORD}], metrics: {passwordKey: a}}":                "values under metrics",
		"{env: [{name: EVALD_TLS_PORT}], tls: {enabled: true, secretName: a}}":           "must not set EVALD_TLS_PORT",
		"extraArgs: [--rejoin]":                                                          "must not have --rejoin",
		"extraArgs: [--dir=/tmp]":                                                        "must not have --dir",
		"extraArgs: [--set, MaxMemory=9gb]":                                              "must not set MaxMemory",
		"extraArgs: [--set=http-port=0]":                                                 "must not set http-port",
		"extraVolumes: [{name: data}]":                                                   "data is in use",
		"extraVolumeMounts: [{name: a, mountPath: /a}]":                                  "has no volume a",
		"{extraVolumes: [{name: a}], extraVolumeMounts: [{name: a, mountPath: /data/}]}": "/data/ is in use",
	} {
		var options []string
		if !strings.Contains(values, "repository") {
			options = []string{setRepository}
		}
		if _, err := template(t, *chart, "evald", values, options...); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("%s: error %v, want %q", values, err, message)
		}
	}
}

// Each value reaches its field. Names and texts that look like YAML or a template stay text.
func TestValues(t *testing.T) {
	digest := "sha256:" + strings.Repeat("0", 64)
	const text = `"a: b\n- {{ .Values }} # \"c\" \\ é"`
	r := render(t, *chart, `
image: {tag: "1.10", digest: `+digest+`, pullPolicy: Always}
secretName: "123"
readinessDelaySeconds: 0
tls: {enabled: true, secretName: "true"}
metrics: {passwordKey: "1e3", podMonitor: {enabled: true, interval: 15s, labels: {release: "1"}}}
service: {annotations: {a: `+text+`}}
serviceAccount: {create: true, name: "null", annotations: {a: `+text+`}}
nodeSelector: {disk: "no"}
tolerations: [{key: db, operator: Exists, effect: NoExecute, tolerationSeconds: 1000000}]
priorityClassName: "010"
podLabels: {team: "on"}
podAnnotations: {a: `+text+`}
envFrom: [{secretRef: {name: archive}}]
extraArgs: [--set, maxmemory-policy=noeviction, `+text+`]
extraVolumes: [{name: keys, secret: {secretName: keys, defaultMode: 288}}]
extraVolumeMounts: [{name: keys, mountPath: /keys}]`)
	const set, monitor, endpoint = "StatefulSet/evald ", "PodMonitor/evald ", "PodMonitor/evald spec.podMetricsEndpoints."
	for where, want := range map[string]string{
		set + containerSpec + "image":                              "your-registry/evald:1.10@" + digest,
		set + containerSpec + "imagePullPolicy":                    "Always",
		set + containerSpec + "envFrom":                            "[{secretRef: {name: archive}}]",
		set + containerSpec + "readinessProbe.initialDelaySeconds": "0",
		set + podSpec + "serviceAccountName":                       `"null"`,
		set + podSpec + "nodeSelector":                             `{disk: "no"}`,
		set + podSpec + "priorityClassName":                        `"010"`,
		set + "spec.template.metadata":                             `{labels: {app: evald, team: "on"}, annotations: {a: ` + text + `}}`,
		set + "spec.selector":                                      "{matchLabels: {app: evald}}",

		set + podSpec + "tolerations": "[{key: db, operator: Exists, effect: NoExecute, tolerationSeconds: 1000000}]",
		set + podSpec + "volumes": `[{name: keys, secret: {secretName: keys, defaultMode: 288}},
			{name: tls, secret: {secretName: "true"}}]`,

		"Service/evald-client metadata.annotations.a": text,
		"ServiceAccount/null metadata":                `{name: "null", annotations: {a: ` + text + `}}`,
		monitor + "metadata.labels":                   `{release: "1"}`,
		endpoint + "port":                             "http",
		endpoint + "interval":                         "15s",
		endpoint + "authorization.credentials":        `{name: "123", key: "1e3"}`,
		endpoint + "tlsConfig":                        `{serverName: evald-client.test.svc, ca: {secret: {name: "true", key: ca.crt}}}`,
	} {
		var value any
		if err := yaml.Unmarshal([]byte(want), &value); err != nil {
			t.Fatal(err)
		}
		id, path, _ := strings.Cut(where, " ")
		if got := asJSON(field(r[id], path)); got != asJSON(value) {
			t.Errorf("%s = %s, want %s", where, got, asJSON(value))
		}
	}
	if got, want := asJSON(r.statefulSet().container().Args[5:]), `["--set","maxmemory-policy=noeviction",`+text+`]`; got != want {
		t.Errorf("extra arguments = %s, want %s", got, want)
	}
}

// Releases of 0.4.0 could open the HTTP port through env. The probe follows them, and no port opens with a console or without a password.
func TestHTTPVariables(t *testing.T) {
	const port, bind = "{name: EVALD_HTTP_PORT, value: '8080'}", "{name: EVALD_HTTP_BIND, value: 0.0.0.0}"
	for env, want := range map[string]string{
		"":                                     "HTTP 9121: CONSOLE=no HTTP_BIND=* HTTP_PASSWORD= HTTP_PORT=9121 HTTP_TLS=no",
		port:                                   "HTTP 8080: CONSOLE=no HTTP_BIND=* HTTP_PASSWORD= HTTP_PORT=8080 HTTP_TLS=no",
		bind:                                   "HTTP 9121: CONSOLE=no HTTP_BIND=0.0.0.0 HTTP_PASSWORD= HTTP_PORT=9121 HTTP_TLS=no",
		port + "," + bind:                      "HTTP 8080: CONSOLE=no HTTP_BIND=0.0.0.0 HTTP_PASSWORD= HTTP_PORT=8080 HTTP_TLS=no",
		"{name: EVALD_HTTP_TLS, value: 'Yes'}": "HTTPS 9121: CONSOLE=no HTTP_BIND=* HTTP_PASSWORD= HTTP_PORT=9121 HTTP_TLS=Yes",
		"{name: EVALD_CONSOLE, value: 'yes'}":  "HTTP 9121: CONSOLE=yes HTTP_BIND=* HTTP_PASSWORD= HTTP_PORT=9121 HTTP_TLS=no",
	} {
		c := render(t, *chart, "env: ["+env+"]").statefulSet().container()
		if c.ReadinessProbe.HTTPGet == nil {
			t.Fatal("the readiness probe does not use HTTP")
		}
		var set []string
		for _, v := range c.Env {
			if strings.HasPrefix(v.Name, "EVALD_HTTP_") || v.Name == "EVALD_CONSOLE" {
				set = append(set, strings.TrimPrefix(v.Name, "EVALD_")+"="+v.Value)
			}
		}
		slices.Sort(set)
		get := c.ReadinessProbe.HTTPGet
		if got := fmt.Sprintf("%s %s: %s", get.Scheme, c.port(get.Port), strings.Join(set, " ")); got != want {
			t.Errorf("env [%s] gives %s, want %s", env, got, want)
		}
	}
}

func TestClientServiceHasOnlyReadyPods(t *testing.T) {
	r := render(t, *chart, "")
	if got, want := asJSON(field(r["Service/evald-client"], "spec")),
		`{"ports":[{"name":"redis","port":6379},{"name":"sentinel","port":26379}],"selector":{"app":"evald"}}`; got != want {
		t.Errorf("the client Service among %v is %s, want %s", slices.Sorted(maps.Keys(r)), got, want)
	}
}

func TestReplicasAndClientMode(t *testing.T) {
	got := asJSON(render(t, *chart, "{replicas: 5, clientMode: standalone}"))
	for _, want := range []string{`"replicas":5`, "-4.evald.$(NS).svc:6379", `"EVALD_CLUSTER_CLIENT_MODE","value":"standalone"`} {
		if !strings.Contains(strings.Join(strings.Fields(got), ""), want) {
			t.Errorf("no %s in %s", want, got)
		}
	}
}
