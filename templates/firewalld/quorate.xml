<?xml version="1.0" encoding="utf-8"?>
<!-- Managed by quorate (cluster {{ cluster }}). Do not edit: `quorate apply` overwrites this file. Add your own rules to a zone. -->
<!-- firewalld evaluates this policy before all zones, on every interface. Packets that it does not accept continue to the zones. -->
<policy target="CONTINUE">
  <short>quorate</short>
  <description>PostgreSQL cluster {{ cluster }}: allows connections between the nodes, and from clients to HAProxy.</description>
  <ingress-zone name="ANY"/>
  <egress-zone name="HOST"/>
{%- for address in nodes %}
  <!-- From node {{ address }}: etcd (client and peer ports), Patroni, PostgreSQL and VRRP. -->
{%- for port in ports %}
  <rule family="ipv4">
    <source address="{{ address }}"/>
    <port port="{{ port }}" protocol="tcp"/>
    <accept/>
  </rule>
{%- endfor %}
  <rule family="ipv4">
    <source address="{{ address }}"/>
    <protocol value="vrrp"/>
    <accept/>
  </rule>
{%- endfor %}
{%- for network in allow_from %}
  <!-- From `firewall.allow_from` in the inventory. -->
{%- for port in ports %}
  <rule family="ipv4">
    <source address="{{ network }}"/>
    <port port="{{ port }}" protocol="tcp"/>
    <accept/>
  </rule>
{%- endfor %}
{%- endfor %}
  <!-- From any address: HAProxy's primary and replica ports. pg_hba.conf decides which clients can log in. -->
  <port port="{{ primary_port }}" protocol="tcp"/>
  <port port="{{ replica_port }}" protocol="tcp"/>
</policy>
