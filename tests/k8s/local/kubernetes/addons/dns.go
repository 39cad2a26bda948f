package main

// The DNS server of the cluster: the addresses of Services, and of the pods behind headless ones.
// It answers over UDP, and only for names in cluster.local.

import (
	"net"
	"strings"

	core "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	services "k8s.io/client-go/listers/core/v1"
	slices "k8s.io/client-go/listers/discovery/v1"
	"k8s.io/client-go/tools/clientcmd"

	"golang.org/x/net/dns/dnsmessage"
)

const secondsToLive = 2 // short, so that tests see changes soon

type names struct {
	services  services.ServiceLister
	endpoints slices.EndpointSliceLister
}

// find returns the IPv4 addresses of "[pod.]service.namespace.svc.cluster.local." and whether the name exists.
func (n *names) find(name string) (found []string, exists bool) {
	path, ours := strings.CutSuffix(strings.ToLower(name), ".svc.cluster.local.")
	parts := strings.Split(path, ".")
	if !ours || len(parts) < 2 || len(parts) > 3 {
		return nil, false
	}
	pod := ""
	if len(parts) == 3 {
		pod, parts = parts[0], parts[1:]
	}
	service, err := n.services.Services(parts[1]).Get(parts[0])
	if err != nil {
		return nil, false
	}
	if service.Spec.ClusterIP != core.ClusterIPNone {
		return []string{service.Spec.ClusterIP}, pod == ""
	}
	of := labels.SelectorFromSet(labels.Set{discovery.LabelServiceName: service.Name})
	all, _ := n.endpoints.EndpointSlices(service.Namespace).List(of)
	for _, slice := range all {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready != nil && !*e.Conditions.Ready || pod != "" && (e.Hostname == nil || *e.Hostname != pod) {
				continue
			}
			found = append(found, e.Addresses...)
		}
	}
	return found, len(found) > 0
}

func (n *names) answer(question []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(question); err != nil || len(m.Questions) != 1 {
		return nil, err
	}
	q := m.Questions[0]
	found, exists := n.find(q.Name.String())
	reply := dnsmessage.Message{Header: dnsmessage.Header{ID: m.ID, Response: true, Authoritative: true, RecursionDesired: m.RecursionDesired},
		Questions: m.Questions}
	if !exists {
		reply.RCode = dnsmessage.RCodeNameError
	}
	if q.Type == dnsmessage.TypeA {
		for _, address := range found {
			reply.Answers = append(reply.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: secondsToLive},
				Body:   &dnsmessage.AResource{A: [4]byte(net.ParseIP(address).To4())}})
		}
	}
	return reply.Pack()
}

// dns KUBECONFIG ADDRESS
func dns(args []string) error {
	cfg, err := clientcmd.BuildConfigFromFlags("", args[1])
	if err != nil {
		return err
	}
	f := informers.NewSharedInformerFactory(kubernetes.NewForConfigOrDie(cfg), 0)
	n := &names{f.Core().V1().Services().Lister(), f.Discovery().V1().EndpointSlices().Lister()}
	f.Start(nil)
	f.WaitForCacheSync(nil)
	socket, err := net.ListenPacket("udp", args[2])
	if err != nil {
		return err
	}
	question := make([]byte, 4096)
	for {
		size, from, err := socket.ReadFrom(question)
		if err != nil {
			return err
		}
		if reply, err := n.answer(question[:size]); err == nil && reply != nil {
			socket.WriteTo(reply, from)
		}
	}
}
