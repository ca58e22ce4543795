<?xml version="1.0" encoding="UTF-8"?>
<!-- A customer that sends an INVITE with SDP. A rejection is logged with its status.
     An answered call is ended after TALK ms, unless the switch ends it first. Each
     retransmitted 200 gets another ACK. A log line holds the event, SIPp's clock in ms
     and the Call-ID. The key "prefix" sets the start of the called number. -->
<scenario name="customer">
  <nop><action><log message="invite [clock_tick] [call_id]"/></action></nop>
  <send retrans="500" start_txn="invite">
    <![CDATA[

INVITE sip:[prefix][call_number]@[remote_ip]:[remote_port] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: <sip:[caller]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[prefix][call_number]@[remote_ip]:[remote_port]>
Call-ID: [call_id]
CSeq: 1 INVITE
Contact: <sip:customer@[local_ip]:[local_port];transport=[transport]>
Max-Forwards: 70
Allow: INVITE, ACK, BYE, CANCEL, OPTIONS
Content-Type: application/sdp
Content-Length: [len]

v=0
o=customer 1 1 IN IP4 [local_ip]
s=-
c=IN IP4 [media_ip]
t=0 0
m=audio [media_port] RTP/AVP 8 0
a=rtpmap:8 PCMA/8000
a=rtpmap:0 PCMU/8000
a=sendrecv
    ]]>
  </send>
  <recv response="100" optional="true" response_txn="invite"/>
  <recv response="180" optional="true" response_txn="invite"/>
  <recv response="183" optional="true" response_txn="invite"/>
  <recv response="400" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 400"/></action>
  </recv>
  <recv response="402" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 402"/></action>
  </recv>
  <recv response="403" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 403"/></action>
  </recv>
  <recv response="404" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 404"/></action>
  </recv>
  <recv response="408" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 408"/></action>
  </recv>
  <recv response="480" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 480"/></action>
  </recv>
  <recv response="484" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 484"/></action>
  </recv>
  <recv response="486" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 486"/></action>
  </recv>
  <recv response="487" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 487"/></action>
  </recv>
  <recv response="488" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 488"/></action>
  </recv>
  <recv response="500" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 500"/></action>
  </recv>
  <recv response="502" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 502"/></action>
  </recv>
  <recv response="503" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 503"/></action>
  </recv>
  <recv response="504" optional="true" response_txn="invite" next="refused">
    <action><log message="refused [clock_tick] [call_id] 504"/></action>
  </recv>
  <recv response="200" rrs="true" response_txn="invite">
    <action><log message="answer [clock_tick] [call_id]"/></action>
  </recv>
  <label id="talk"/>
  <send ack_txn="invite">
    <![CDATA[

ACK [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: <sip:[caller]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[prefix][call_number]@[remote_ip]:[remote_port]>[peer_tag_param]
[routes]
Call-ID: [call_id]
CSeq: 1 ACK
Max-Forwards: 70
Content-Length: 0

    ]]>
  </send>
  <recv request="BYE" optional="true" next="cut" timeout="TALK" ontimeout="hang">
    <action><log message="cut [clock_tick] [call_id]"/></action>
  </recv>
  <recv response="200" response_txn="invite" next="talk" timeout="TALK" ontimeout="hang"/>
  <label id="hang"/>
  <nop><action><log message="bye [clock_tick] [call_id]"/></action></nop>
  <send retrans="500" start_txn="bye">
    <![CDATA[

BYE [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: <sip:[caller]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[prefix][call_number]@[remote_ip]:[remote_port]>[peer_tag_param]
[routes]
Call-ID: [call_id]
CSeq: 2 BYE
Max-Forwards: 70
Content-Length: 0

    ]]>
  </send>
  <recv response="200" optional="true" response_txn="invite" next="again"/>
  <recv response="200" response_txn="bye" next="over">
    <action><log message="done [clock_tick] [call_id]"/></action>
  </recv>
  <!-- sipp has stopped repeating its BYE, so it sends another. -->
  <label id="again"/>
  <send ack_txn="invite">
    <![CDATA[

ACK [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: <sip:[caller]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[prefix][call_number]@[remote_ip]:[remote_port]>[peer_tag_param]
[routes]
Call-ID: [call_id]
CSeq: 1 ACK
Max-Forwards: 70
Content-Length: 0

    ]]>
  </send>
  <send retrans="500" start_txn="bye2">
    <![CDATA[

BYE [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: <sip:[caller]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[prefix][call_number]@[remote_ip]:[remote_port]>[peer_tag_param]
[routes]
Call-ID: [call_id]
CSeq: 3 BYE
Max-Forwards: 70
Content-Length: 0

    ]]>
  </send>
  <recv response="200" optional="true" response_txn="invite" next="again"/>
  <recv response="200" optional="true" response_txn="bye" next="over">
    <action><log message="done [clock_tick] [call_id]"/></action>
  </recv>
  <recv response="200" response_txn="bye2" next="over">
    <action><log message="done [clock_tick] [call_id]"/></action>
  </recv>
  <label id="cut"/>
  <send next="over">
    <![CDATA[

SIP/2.0 200 OK
[last_Via:]
[last_From:]
[last_To:]
[last_Call-ID:]
[last_CSeq:]
Content-Length: 0

    ]]>
  </send>
  <label id="refused"/>
  <send ack_txn="invite">
    <![CDATA[

ACK sip:[prefix][call_number]@[remote_ip]:[remote_port] SIP/2.0
[last_Via:]
[last_From:]
[last_To:]
Call-ID: [call_id]
CSeq: 1 ACK
Max-Forwards: 70
Content-Length: 0

    ]]>
  </send>
  <label id="over"/>
  <nop/>
</scenario>
