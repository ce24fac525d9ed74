// Package kubernetes tests the Helm chart: what it renders, and how its commands and probes behave in a model of Kubernetes.
package kubernetes

// Running Helm, and the parts of its output that the tests read.

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

var chart = flag.String("chart", "../../packaging/chart", "the chart to test: a directory or a package")

const (
	// releasedChart is packaging/chart of 0.4.0. Its releases must survive an upgrade.
	releasedChart = "testdata/0.4.0"
	namespace     = "test"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func findHelm(t *testing.T) string {
	t.Helper()
	for _, name := range []string{"../../.release/tools/bin/helm", "../../.peers/helm/bin/helm", "helm"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("needs helm, see the Makefile's target peers")
	return ""
}

// template runs helm template with values in YAML. The error has Helm's message.
func template(t *testing.T, chart, name, values string, options ...string) (release, error) {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(findHelm(t), append([]string{"template", name, chart, "--namespace", namespace, "--values", "-"}, options...)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(values), &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("helm template: %w: %s", err, &stderr)
	}
	return parse(out)
}

const setRepository = "--set=image.repository=your-registry/evald"

// render returns the release "evald" of a chart.
func render(t *testing.T, chart, values string) release {
	t.Helper()
	r, err := template(t, chart, "evald", values, setRepository)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A release is objects by their kind and name, as in "Service/evald".
type release map[string]any

func parse(text []byte) (release, error) {
	r := release{}
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var object any
		if err := d.Decode(&object); err == io.EOF {
			return r, nil
		} else if err != nil {
			return nil, err
		}
		if object == nil {
			continue
		}
		id := fmt.Sprint(field(object, "kind"), "/", field(object, "metadata.name"))
		if r[id] != nil {
			return nil, fmt.Errorf("two objects are %s", id)
		}
		r[id] = object
	}
}

// field follows a path such as "spec.containers.env". Of a list on the way it takes the first element.
func field(v any, path string) any {
	for name := range strings.SplitSeq(path, ".") {
		if list, ok := v.([]any); ok && len(list) > 0 {
			v = list[0]
		}
		object, _ := v.(map[string]any)
		v = object[name]
	}
	return v
}

func asJSON(v any) string { return string(must(json.Marshal(v))) }

// decode returns the objects of one kind.
func decode[T any](r release, kind string) (list []T) {
	for id, object := range r {
		if strings.HasPrefix(id, kind+"/") {
			var v T
			if err := json.Unmarshal([]byte(asJSON(object)), &v); err != nil {
				panic(err)
			}
			list = append(list, v)
		}
	}
	return list
}

func (r release) statefulSet() statefulSet { return decode[statefulSet](r, "StatefulSet")[0] }

type metadata struct {
	Name   string
	Labels map[string]string
}

type service struct {
	Metadata metadata
	Spec     struct {
		ClusterIP                string
		PublishNotReadyAddresses bool
		Selector                 map[string]string
		Ports                    []struct{ Port int }
	}
}

type statefulSet struct {
	Metadata metadata
	Spec     struct {
		ServiceName, PodManagementPolicy string
		Replicas                         int
		Template                         struct {
			Metadata metadata
			Spec     struct {
				TerminationGracePeriodSeconds int
				Containers                    []container
				Volumes                       []struct {
					Name   string
					Secret struct{ SecretName string }
				}
			}
		}
	}
}

func (s statefulSet) container() container { return s.Spec.Template.Spec.Containers[0] }

type container struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef     *struct{ FieldPath string }
			SecretKeyRef *struct {
				Name, Key string
				Optional  bool
			}
		}
	}
	EnvFrom []struct{ SecretRef struct{ Name string } }
	Ports   []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts                  []struct{ Name, MountPath string }
	ReadinessProbe, LivenessProbe probe
}

// port returns the number of a probe's port, which may be a name.
func (c container) port(port any) string {
	for _, p := range c.Ports {
		if p.Name == port {
			return fmt.Sprint(p.ContainerPort)
		}
	}
	return fmt.Sprint(port)
}

type probe struct {
	Exec    *struct{ Command []string }
	HTTPGet *struct {
		Path, Scheme string
		Port         any
	}
	TCPSocket *struct{ Port any }

	InitialDelaySeconds, PeriodSeconds, TimeoutSeconds, FailureThreshold int
}
