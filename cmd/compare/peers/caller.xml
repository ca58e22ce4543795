<?xml version="1.0" encoding="ISO-8859-1" ?>
<!DOCTYPE scenario SYSTEM "sipp.dtd">
<!-- The caller. Each call has its own numbers and goes to the next address in the injection file. Requests in the dialog
     follow the route set and the Contact, so this scenario fits a callee, a proxy and a back-to-back user agent. -->
<scenario name="caller">
  <nop><action><setdest host="[field0]" port="5060" protocol="udp"/></action></nop>
  <send retrans="500" start_rtd="1">
    <![CDATA[
INVITE sip:8613[call_number]@[field0] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: "caller" <sip:1555[call_number]@[local_ip]:[local_port]>;tag=[pid]a[call_number]
To: <sip:8613[call_number]@[field0]>
Call-ID: [call_id]
CSeq: 1 INVITE
Contact: <sip:1555[call_number]@[local_ip]:[local_port]>
Max-Forwards: 70
Allow: INVITE, ACK, BYE, CANCEL, OPTIONS
Content-Type: application/sdp
Content-Length: [len]

v=0
o=caller 53655765 2353687637 IN IP4 [local_ip]
s=-
c=IN IP4 [media_ip]
t=0 0
m=audio [media_port] RTP/AVP 0 8 101
a=rtpmap:0 PCMU/8000
a=rtpmap:8 PCMA/8000
a=rtpmap:101 telephone-event/8000
a=fmtp:101 0-15
a=ptime:20
a=sendrecv
    ]]>
  </send>
  <recv response="100" optional="true"/>
  <recv response="180" optional="true"/>
  <recv response="183" optional="true"/>
  <recv response="200" rtd="1" rrs="true"/>
  <send>
    <![CDATA[
ACK [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: "caller" <sip:1555[call_number]@[local_ip]:[local_port]>;tag=[pid]a[call_number]
To: <sip:8613[call_number]@[field0]>[peer_tag_param]
[routes]
Call-ID: [call_id]
CSeq: 1 ACK
Contact: <sip:1555[call_number]@[local_ip]:[local_port]>
Max-Forwards: 70
Content-Length: 0

    ]]>
  </send>
  <pause/>
  <send retrans="500">
    <![CDATA[
BYE [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: "caller" <sip:1555[call_number]@[local_ip]:[local_port]>;tag=[pid]a[call_number]
To: <sip:8613[call_number]@[field0]>[peer_tag_param]
[routes]
Call-ID: [call_id]
CSeq: 2 BYE
Contact: <sip:1555[call_number]@[local_ip]:[local_port]>
Max-Forwards: 70
Content-Length: 0

    ]]>
  </send>
  <recv response="100" optional="true"/>
  <recv response="200"/>
</scenario>
