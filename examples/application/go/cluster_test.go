package shop

import (
	"bufio"
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// A simulated Kafka cluster for as long as a test needs it.
type cluster struct {
	servers []string
	control net.Conn
	answers *bufio.Scanner
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	served := exec.Command("tribunal", "serve", "--port", "0", "--no-prompt", "--control", "0")
	served.Stderr = os.Stderr
	output, err := served.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := served.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = served.Process.Kill()
		_ = served.Wait()
	})
	started := &cluster{}
	address := ""
	for lines := bufio.NewScanner(output); started.servers == nil && lines.Scan(); {
		if found, ok := strings.CutPrefix(lines.Text(), "control: "); ok {
			address = found
		}
		if found, ok := strings.CutPrefix(lines.Text(), "ready: bootstrap.servers="); ok {
			started.servers = strings.Split(found, ",")
		}
	}
	if started.control, err = net.Dial("tcp", address); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = started.control.Close() })
	started.answers = bufio.NewScanner(started.control)
	return started
}

// Runs a line of the prompt, such as `crash leader(orders-0)`, and returns what it prints.
func (cluster *cluster) command(t *testing.T, line string) string {
	t.Helper()
	if err := json.NewEncoder(cluster.control).Encode(map[string]string{"command": line}); err != nil {
		t.Fatal(err)
	}
	var answer struct {
		OK   bool
		Text string
	}
	if !cluster.answers.Scan() {
		t.Fatal("the cluster stopped before it responded")
	}
	if err := json.Unmarshal(cluster.answers.Bytes(), &answer); err != nil || !answer.OK {
		t.Fatalf("%s: %s %v", line, answer.Text, err)
	}
	return answer.Text
}
