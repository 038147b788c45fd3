package install

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// image is what the last stage of the Dockerfile says about running a container.
type image struct {
	env, entrypoint, healthCheck []string
	user, group, workdir         string
	// createUser is the RUN instruction that creates the user and the data directory.
	createUser string
}

func readDockerfile(t *testing.T) (im image) {
	t.Helper()
	for line := range strings.Lines(read(t, root+"/Dockerfile")) {
		switch instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " "); instruction {
		case "FROM":
			im = image{}
		case "ENV":
			im.env = append(im.env, strings.Fields(rest)...)
		case "USER":
			im.user, im.group, _ = strings.Cut(rest, ":")
		case "WORKDIR":
			im.workdir = rest
		case "ENTRYPOINT":
			require.NoError(t, json.Unmarshal([]byte(rest), &im.entrypoint))
		case "HEALTHCHECK":
			_, command, _ := strings.Cut(rest, "CMD")
			require.NoError(t, json.Unmarshal([]byte(command), &im.healthCheck))
		case "RUN":
			if strings.Contains(rest, "useradd") {
				im.createUser = rest
			}
		}
	}
	return im
}

// containerSpec is one container of the compose file or of the Kubernetes manifest.
type containerSpec struct {
	// dnsName is the name under which the other containers find this one.
	hostname, dnsName string
	args, env         []string
	// files maps paths to contents.
	files map[string]string
	// probes are HTTP addresses without the host, such as ":8433/readyz".
	liveness, readiness string
}

// container stands in for a container of the image, because the tests have no container engine.
type container struct {
	*sandbox
	containerSpec
	image image
}

func newContainer(t *testing.T, im image, spec containerSpec, hosts string) container {
	t.Helper()
	s := newSandbox(t)
	s.shell(im.createUser)
	s.shell(`mkdir -m 755 /run/bin; touch /run/bin/fasti; mount --bind -o ro "$1" /run/bin/fasti; hostname "$2"`, binary(t), spec.hostname)
	files := map[string]string{"/etc/hosts": hosts, "/etc/resolv.conf": ""}
	maps.Copy(files, spec.files)
	for path, text := range files {
		s.shell(`umask 022; mkdir -p "$(dirname "$1")"; rm -f "$1"; printf %s "$2" >"$1"`, path, text)
	}
	// Only the volume is writable, as with readOnlyRootFilesystem.
	s.shell(`mount --bind "$1" "$1"; for dir in /etc /usr /var; do mount -o remount,bind,ro $dir; done`, im.workdir)
	s.env = slices.Concat(s.env, im.env, spec.env)
	return container{s, spec, im}
}

// exec returns the command line that runs args as the image's user.
func (c container) exec(args ...string) []string {
	return asUser(c.image.user, c.image.group, append([]string{"env", "--chdir=" + c.image.workdir}, args...)...)
}

func (c container) mainCommand() []string {
	return c.exec(slices.Concat(c.image.entrypoint, c.args)...)
}

// testCluster runs three nodes and the container that founds the cluster, each with its own address.
// Then it follows the manual: it sets a password locally, and connects from outside.
func testCluster(t *testing.T, nodeSpecs []containerSpec, initSpec containerSpec) {
	t.Helper()
	require.Len(t, nodeSpecs, 3)
	im, network, hosts := readDockerfile(t), newNetwork(t), "127.0.0.1 localhost\n"
	for i, spec := range nodeSpecs {
		hosts += hostAddress(i) + " " + spec.dnsName + "\n"
	}
	founder := newContainer(t, im, initSpec, hosts)
	network.connect(founder.sandbox, len(nodeSpecs))
	probe := func(i int, address string) []string {
		return []string{"curl", "--fail", "--silent", "http://" + hostAddress(i) + address}
	}
	var nodes []container
	var stops []func()
	for i, spec := range nodeSpecs {
		node := newContainer(t, im, spec, hosts)
		network.connect(node.sandbox, i)
		nodes, stops = append(nodes, node), append(stops, node.start(node.mainCommand()...))
		if spec.liveness != "" { // a node that waits for the others must be left alive, but get no clients
			founder.await(probe(i, spec.liveness)...)
			_, err := founder.try(probe(i, spec.readiness)...)
			require.Error(t, err)
		}
	}
	require.Equal(t, "founded the cluster", founder.run(founder.mainCommand()...))
	for i, node := range nodes {
		node.await(node.exec(im.healthCheck...)...)
		if node.readiness != "" {
			founder.await(probe(i, node.readiness)...)
		}
	}
	require.Equal(t, "the cluster exists already", founder.run(founder.mainCommand()...))

	remote := func(query string) []string {
		return []string{"psql", "-XAtw", "host=" + nodes[2].dnsName + " sslmode=require password=secret", "-c", query}
	}
	out, err := founder.try(remote("SELECT 1")...)
	require.Error(t, err)
	require.Contains(t, out, "password authentication failed")
	nodes[0].await(nodes[0].exec("psql", "-X", "-c", "ALTER ROLE fasti PASSWORD 'secret'")...)
	want := fmt.Sprintf("%s:7433\n%s:7433\n%s:7433", nodes[0].dnsName, nodes[1].dnsName, nodes[2].dnsName)
	require.Equal(t, want, founder.await(remote("SELECT rpc FROM fasti.nodes ORDER BY 1")...))
	stops[0]()
}

// testToken has the form of what fasti token --new prints.
var testToken = strings.Repeat("5a", 32)

// TestCompose runs the command lines of the compose file.
func TestCompose(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	var file struct {
		Services map[string]struct {
			Hostname    string
			Command     []string
			Environment map[string]string
		}
	}
	text := regexp.MustCompile(`\$\{FASTI_TOKEN[^}]*}`).ReplaceAllString(read(t, deploy+"/compose.yaml"), testToken)
	require.NoError(t, yaml.Unmarshal([]byte(text), &file))
	var nodes []containerSpec
	var founder containerSpec
	for _, name := range slices.Sorted(maps.Keys(file.Services)) {
		service := file.Services[name]
		spec := containerSpec{hostname: service.Hostname, dnsName: name, args: service.Command}
		for variable, value := range service.Environment {
			spec.env = append(spec.env, variable+"="+value)
		}
		if name == "init" {
			founder, founder.hostname = spec, name
		} else {
			nodes = append(nodes, spec)
		}
	}
	testCluster(t, nodes, founder)
}

// workload holds the fields of a StatefulSet or a Job that decide how its pods run.
type workload struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		ServiceName string `yaml:"serviceName"`
		Replicas    int
		Template    struct {
			Spec struct{ Containers []podContainer }
		}
	}
}

type podContainer struct {
	Args  []string
	Env   []struct{ Name string }
	Ports []struct {
		Name   string
		Number int `yaml:"containerPort"`
	}
	Mounts []struct {
		Name string
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
	Liveness  httpProbe `yaml:"livenessProbe"`
	Readiness httpProbe `yaml:"readinessProbe"`
}

type httpProbe struct {
	Get struct{ Path, Port string } `yaml:"httpGet"`
}

// pod returns the container of the workload's pod with the given name.
func (w *workload) pod(name string) containerSpec {
	c := w.Spec.Template.Spec.Containers[0]
	spec := containerSpec{hostname: name, dnsName: name + "." + w.Spec.ServiceName, args: slices.Clone(c.Args)}
	for _, variable := range c.Env { // the only one holds the pod's name
		for i, arg := range spec.args {
			spec.args[i] = strings.ReplaceAll(arg, "$("+variable.Name+")", name)
		}
	}
	for _, mount := range c.Mounts {
		if mount.Name == "token" {
			spec.files = map[string]string{mount.Path + "/token": testToken}
		}
	}
	for _, port := range c.Ports {
		if port.Name == c.Liveness.Get.Port {
			spec.liveness = fmt.Sprintf(":%d%s", port.Number, c.Liveness.Get.Path)
		}
		if port.Name == c.Readiness.Get.Port {
			spec.readiness = fmt.Sprintf(":%d%s", port.Number, c.Readiness.Get.Path)
		}
	}
	return spec
}

// TestKubernetes runs the command lines and the probes of the Kubernetes manifest.
func TestKubernetes(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	var nodes []containerSpec
	var founder containerSpec
	for decoder := yaml.NewDecoder(strings.NewReader(read(t, deploy+"/kubernetes.yaml"))); ; {
		var w workload
		err := decoder.Decode(&w)
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		for i := range w.Spec.Replicas {
			pod := w.pod(fmt.Sprintf("%s-%d", w.Metadata.Name, i))
			require.NotEmpty(t, pod.liveness)
			require.NotEmpty(t, pod.readiness)
			nodes = append(nodes, pod)
		}
		if w.Kind == "Job" {
			founder = w.pod(w.Metadata.Name)
		}
	}
	testCluster(t, nodes, founder)
}
