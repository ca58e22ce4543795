<?xml version="1.0" encoding="UTF-8"?>
<!-- A carrier that rings for ever, until it is cancelled. -->
<scenario name="ringing">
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
  <recv request="CANCEL">
    <action><log message="cut [clock_tick] [call_id]"/></action>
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
  <send retrans="500">
    <![CDATA[

SIP/2.0 487 Request Terminated
[last_Via:]
[last_From:]
[last_To:];tag=[pid]v[call_number]
[last_Call-ID:]
CSeq: [last_cseq_number] INVITE
Content-Length: 0

    ]]>
  </send>
  <recv request="ACK">
    <action><log message="refused [clock_tick] [call_id] 487"/></action>
  </recv>
</scenario>
