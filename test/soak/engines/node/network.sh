#!/usr/bin/env bash
# network.sh N: pods of this node have addresses in 10.244.N.0/24, and find those of the others.
cat >/etc/cni/net.d/10-bridge.conflist <<END
{"cniVersion":"0.4.0","name":"pods","plugins":[
 {"type":"bridge","bridge":"cni0","isGateway":true,"ipMasq":false,"hairpinMode":true,
  "ipam":{"type":"host-local","ranges":[[{"subnet":"10.244.$1.0/24"}]],"routes":[{"dst":"0.0.0.0/0"}]}},
 {"type":"portmap","capabilities":{"portMappings":true}}]}
END
for n in 1 2 3; do
  [ "$n" = "$1" ] || ip route replace "10.244.$n.0/24" via "10.0.0.1$n"
done
# A name with three addresses stands in for the load balancer of the API servers.
for n in 1 2 3; do echo "10.0.0.1$n n$n api.example"; done >>/etc/hosts
sysctl -q -w net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
