<?xml version="1.0" encoding="utf-8"?>
<!-- Managed by quorate (cluster {{ cluster }}). Do not edit: `quorate apply` overwrites this file. Add your own rules to a zone. -->
<!-- firewalld evaluates this policy before all zones, on every interface. Packets that it does not accept continue to the zones. -->
<policy target="CONTINUE">
  <short>quorate</short>
  <description>PostgreSQL cluster {{ cluster }}: allows connections between the nodes, and from clients to HAProxy.</description>
  <ingress-zone name="ANY"/>
  <egress-zone name="HOST"/>
{%- if ports or vrrp %}
{%- for address in nodes %}
  <!-- From node {{ address }}: {% if all_roles %}etcd (client and peer ports), Patroni, PostgreSQL and VRRP{% else %}the services of this node's roles{% endif %}. -->
{%- for port in ports %}
  <rule family="{% if ipv6 %}ipv6{% else %}ipv4{% endif %}">
    <source address="{{ address }}"/>
    <port port="{{ port }}" protocol="tcp"/>
    <accept/>
  </rule>
{%- endfor %}
{%- if vrrp %}
  <rule family="{% if ipv6 %}ipv6{% else %}ipv4{% endif %}">
    <source address="{{ address }}"/>
    <protocol value="vrrp"/>
    <accept/>
  </rule>
{%- endif %}
{%- endfor %}
{%- endif %}
{%- if ports %}
{%- for network in allow_from %}
  <!-- From `firewall.allow_from` in the inventory. -->
{%- for port in ports %}
  <rule family="{% if ":" in network %}ipv6{% else %}ipv4{% endif %}">
    <source address="{{ network }}"/>
    <port port="{{ port }}" protocol="tcp"/>
    <accept/>
  </rule>
{%- endfor %}
{%- endfor %}
{%- endif %}
{%- for network in direct_from %}
  <!-- From `postgresql.direct_from` in the inventory. -->
  <rule family="{% if ":" in network %}ipv6{% else %}ipv4{% endif %}">
    <source address="{{ network }}"/>
    <port port="{{ postgresql_port }}" protocol="tcp"/>
    <accept/>
  </rule>
{%- endfor %}
{%- for network in monitors %}
  <!-- From `monitoring.allow_from` in the inventory. -->
{%- for port in metrics_ports %}
  <rule family="{% if ":" in network %}ipv6{% else %}ipv4{% endif %}">
    <source address="{{ network }}"/>
    <port port="{{ port }}" protocol="tcp"/>
    <accept/>
  </rule>
{%- endfor %}
{%- endfor %}
{%- if client_ports %}
  <!-- From any address: HAProxy's primary and replica ports. pg_hba.conf decides which clients can log in. -->
  <port port="{{ primary_port }}" protocol="tcp"/>
  <port port="{{ replica_port }}" protocol="tcp"/>
{%- for port in route_ports %}
  <!-- From any address: a port of `haproxy.routes`. -->
  <port port="{{ port }}" protocol="tcp"/>
{%- endfor %}
{%- for port in pooler_ports %}
  <!-- From any address: a port of PgBouncer. -->
  <port port="{{ port }}" protocol="tcp"/>
{%- endfor %}
{%- if health_port %}
  <!-- From any address: HAProxy's health endpoint. -->
  <port port="{{ health_port }}" protocol="tcp"/>
{%- endif %}
{%- endif %}
</policy>
