<?xml version="1.0" encoding="UTF-8"?>
<!-- A carrier that answers every call and waits for the BYE. -->
<scenario name="carrier">
  <recv request="INVITE" rrs="true">
    <action><log message="invite [clock_tick] [call_id]"/></action>
  </recv>
  <send>
    <![CDATA[

SIP/2.0 180 Ringing
[last_Via:]
[last_From:]
[last_To:];tag=[pid]v[call_number]
[last_Call-ID:]
[last_CSeq:]
[last_Record-Route:]
Contact: <sip:carrier@[local_ip]:[local_port];transport=[transport]>
Content-Length: 0

    ]]>
  </send>
  <pause milliseconds="20"/>
  <label id="answer"/>
  <send retrans="500">
    <![CDATA[

SIP/2.0 200 OK
[last_Via:]
[last_From:]
[last_To:];tag=[pid]v[call_number]
[last_Call-ID:]
[last_CSeq:]
[last_Record-Route:]
Contact: <sip:carrier@[local_ip]:[local_port];transport=[transport]>
Allow: INVITE, ACK, BYE, CANCEL, OPTIONS
Content-Type: application/sdp
Content-Length: [len]

v=0
o=carrier 1 1 IN IP4 [local_ip]
s=-
c=IN IP4 [media_ip]
t=0 0
m=audio [media_port] RTP/AVP 8
a=rtpmap:8 PCMA/8000
a=sendrecv
    ]]>
  </send>
  <!-- A node that takes over a call retransmits the INVITE, and SIPp would abort the call instead of absorbing the
       retransmission (RFC 6026 section 7.1). A re-INVITE, which has a To tag, is still an error here. -->
  <recv request="INVITE" optional="true" next="answer">
    <action><ereg regexp="tag=" search_in="hdr" header="To:" check_it_inverse="true" assign_to="tag"/></action>
  </recv>
  <Reference variables="tag"/>
  <recv request="ACK">
    <action><log message="answer [clock_tick] [call_id]"/></action>
  </recv>
  <recv request="BYE">
    <action><log message="bye [clock_tick] [call_id]"/></action>
  </recv>
  <send>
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
  <timewait milliseconds="1000"/>
</scenario>
