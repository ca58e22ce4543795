// Code generated from the description in package cdrfield; DO NOT EDIT.

package client

import "tandem/billing"

// CDR is the call detail record of one call or rejected call attempt.
type CDR struct {
	Seq             uint64            `json:"seq" doc:"Number of the CDR. Numbers are never reused, and have no gaps except after a restore"`
	Index           uint64            `json:"index" doc:"Log index at which the CDR was written"`
	Call            string            `json:"call,omitempty" doc:"ID of the call"`
	Amends          uint64            `json:"amends,omitempty" doc:"Number of the call's first CDR, if this CDR corrects it. The CDR with the highest number is valid"`
	Peer            string            `json:"peer,omitempty" doc:"The call that a callback or transfer bridged, or tried to bridge, with this call"`
	Mode            string            `json:"mode" enum:"none,phone,mapping,bound,card,external,illegal,purged" doc:"Billing mode; purged marks the placeholder of a removed CDR"`
	Method          string            `json:"method,omitempty" enum:"caller,callee,external" doc:"Billing method: the caller pays, the customer of a DID pays, or another switch carried the call. Not set if nobody pays"`
	Account         string            `json:"account,omitempty" doc:"Account that pays for the call"`
	Carrier         string            `json:"carrier,omitempty" doc:"Carrier account that is paid for the call"`
	MappingGateway  string            `json:"mapping_gateway,omitempty" doc:"Mapping gateway or phone that the call came from"`
	RoutingGateway  string            `json:"routing_gateway,omitempty" doc:"Routing gateway or phone that the call was last sent to"`
	Source          string            `json:"source,omitempty" doc:"Address that the INVITE came from"`
	SourceAccount   string            `json:"source_account,omitempty" doc:"Account whose gateway or registered phone uses the source address now. Only staff see it, when they read a single CDR that has no account"`
	DestinationAddr string            `json:"destination_addr,omitempty" doc:"Address that the INVITE was sent to"`
	ProtocolA       string            `json:"protocol_a,omitempty" enum:"sip,h323" doc:"Signalling protocol of the caller's side"`
	ProtocolB       string            `json:"protocol_b,omitempty" enum:"sip,h323,websocket" doc:"Signalling protocol of the callee's side"`
	CallerMedia     string            `json:"caller_media,omitempty" doc:"Media address in the caller's SDP"`
	CalleeMedia     string            `json:"callee_media,omitempty" doc:"Media address in the callee's SDP"`
	SIPCallIDA      string            `json:"sip_call_id_a,omitempty" doc:"SIP Call-ID on the caller's side"`
	SIPCallIDB      string            `json:"sip_call_id_b,omitempty" doc:"SIP Call-ID on the callee's side"`
	RawCaller       string            `json:"raw_caller,omitempty" doc:"Caller number as received"`
	RawCallee       string            `json:"raw_callee,omitempty" doc:"Callee number as received"`
	Caller          string            `json:"caller,omitempty" doc:"Caller number after normalization"`
	Callee          string            `json:"callee,omitempty" doc:"Callee number after normalization"`
	DID             string            `json:"did,omitempty" doc:"The DID whose customer pays for this incoming call. For a range, its first number"`
	Withheld        bool              `json:"withheld,omitempty" doc:"The caller has withheld its number from the customer who pays for the call"`
	Routing         string            `json:"routing_number,omitempty" doc:"Routing number of a ported callee, used for routing and pricing"`
	AreaName        string            `json:"area_name,omitempty" doc:"Current display name of the callee's area"`
	SentCaller      string            `json:"sent_caller,omitempty" doc:"Caller number as sent to the routing gateway"`
	SentCallee      string            `json:"sent_callee,omitempty" doc:"Callee number as sent to the routing gateway"`
	Started         Time              `json:"started" doc:"When the call arrived"`
	Ringing         Time              `json:"ringing,omitzero" doc:"When the callee began to ring"`
	Answered        Time              `json:"answered,omitzero" doc:"When the call was answered; not set if it was not answered"`
	Ended           Time              `json:"ended" doc:"When the call ended, such as by the first BYE or by its rejection"`
	Booked          Time              `json:"booked,omitzero" doc:"When the CDR was written and charged. Reports count the call at this time"`
	PDD             Seconds           `json:"pdd,omitzero" doc:"Post-dial delay: time until the callee rang (in seconds)"`
	Duration        Seconds           `json:"duration" doc:"Talk time, from answer to end (in seconds)"`
	Billed          Seconds           `json:"billed" doc:"Time billed to the customer, after the billing increments are applied (in seconds)"`
	EndedBy         string            `json:"ended_by,omitempty" enum:"caller,callee,server" doc:"The side that ended the call"`
	Reason          string            `json:"reason" example:"normal" doc:"Why the call ended, such as normal, busy or no-answer"`
	SIPStatus       uint16            `json:"sip_status,omitempty" doc:"Final SIP status of the call"`
	Q850            uint8             `json:"q850,omitempty" doc:"Q.850 cause with which the call ended, if there was one"`
	Codec           string            `json:"codec,omitempty" doc:"Audio codec of the call, such as PCMA"`
	CallerCodec     string            `json:"caller_codec,omitempty" doc:"The caller's codec, if the call is transcoded. The field codec is then the callee's codec"`
	Stored          map[string]string `json:"stored,omitempty" doc:"Values that header rules have stored, by name"`
	Recorded        bool              `json:"recorded,omitempty" doc:"The call is selected for recording"`
	MediaA          Media             `json:"media_a" doc:"RTP received from the caller"`
	MediaB          Media             `json:"media_b" doc:"RTP received from the callee"`
	Rate            *CallRate         `json:"rate,omitempty" doc:"The customer's rate"`
	CostRate        *CallRate         `json:"cost_rate,omitempty" doc:"The carrier's rate"`
	Currency        string            `json:"currency,omitempty" doc:"Currency of the fee, its tax and the revenue"`
	CostCurrency    string            `json:"cost_currency,omitempty" doc:"Currency of the cost and its tax"`
	Packages        []PackageUse      `json:"packages,omitempty" nullable:"false" doc:"Talk time paid by packages. The fee covers only the remaining time"`
	Fee             billing.Amount    `json:"fee" doc:"Amount charged to the customer, before tax"`
	Cost            billing.Amount    `json:"cost" doc:"Amount owed to the carrier, before tax"`
	Reserved        billing.Amount    `json:"reserved" doc:"Amount that was reserved when the call ended"`
	OverGrant       Seconds           `json:"over_grant,omitzero" doc:"Talk time beyond the reserved time, which is not charged (in seconds)"`
	Unrelayed       Seconds           `json:"unrelayed,omitzero" doc:"Part of the duration in which no node relayed the audio; the customer is not charged for it (in seconds)"`
	Unsold          Seconds           `json:"unsold,omitzero" doc:"Time for which the carrier is paid in addition to the duration, for example because the caller never acknowledged the answer or had disappeared (in seconds)"`
	Estimated       bool              `json:"estimated,omitempty" doc:"True if the call ended without a BYE and was charged up to its last known activity"`
	Aggregate       uint32            `json:"aggregate,omitempty" doc:"Number of calls that the CDR stands for; more than 1 for a flood of rejected calls (absent means 1)"`
	Attempts        []Attempt         `json:"attempts,omitempty" nullable:"false" doc:"The attempts to connect the call, in the order in which they were made"`
	Skipped         []Skipped         `json:"skipped,omitempty" nullable:"false" doc:"The first 8 gateways that matched the number but were skipped"`
	Owners          []Owner           `json:"owners,omitempty" nullable:"false" doc:"The nodes that have handled the call, oldest first"`
	Node            string            `json:"node,omitempty" doc:"Node that ended the call"`
	Detail          string            `json:"detail,omitempty" doc:"Further explanation of why the call ended"`
	ChargeSeq       uint64            `json:"charge_seq,omitempty" doc:"Number of the ledger transfer for the fee"`
	CostSeq         uint64            `json:"cost_seq,omitempty" doc:"Number of the ledger transfer for the cost"`
	Identity        *CallerIdentity   `json:"identity,omitempty" doc:"The STIR/SHAKEN signature that the call arrived with"`
	Signed          *Signature        `json:"signed,omitempty" doc:"The STIR/SHAKEN signature that we added in the last attempt"`
	Categories      []string          `json:"categories,omitempty" nullable:"false" doc:"The categories into which external blacklists put the call"`
	Tax             billing.Amount    `json:"tax,omitzero" doc:"Tax added to the fee"`
	TaxRate         billing.Percent   `json:"tax_rate,omitzero" doc:"Rate of the tax on the fee, in percent"`
	CostTax         billing.Amount    `json:"cost_tax,omitzero" doc:"Tax added to the cost"`
	Resellers       []Share           `json:"resellers,omitempty" nullable:"false" doc:"Shares of the resellers above the account, nearest reseller first"`
	Profit          billing.Amount    `json:"profit,omitzero" doc:"The provider's revenue minus commissions and cost, before tax"`
	ProfitCurrency  string            `json:"profit_currency,omitempty" doc:"Currency of the profit; absent if the call was not answered, its cost is unknown or an exchange rate is missing"`
	Explanation     *Explanation      `json:"explanation,omitempty" doc:"Why the call is charged as it is. Only staff see it, when they read a single CDR of a call that a callee has answered"`
	CostUnknown     bool              `json:"cost_unknown,omitempty" doc:"True if the carrier had no price for the call. The cost is then 0, and the revenue is not profit"`
	Steering        string            `json:"steering,omitempty" doc:"Steering prefix at the start of the callee. The customer's view has the callee without it"`
	Emergency       bool              `json:"emergency,omitempty" doc:"True for an emergency call. Not set for calls that started at feature level 1"`
	AudioA          string            `json:"audio_a,omitempty" enum:"good,no-audio,loss,jitter,delay,unknown" doc:"Verdict about the audio from the caller to the callee. Not set if the call was not answered"`
	AudioB          string            `json:"audio_b,omitempty" enum:"good,no-audio,loss,jitter,delay,unknown" doc:"Verdict about the audio from the callee to the caller. Not set if the call was not answered"`
	AudioFaultA     string            `json:"audio_fault_a,omitempty" enum:"caller,callee,both" doc:"The side on which the problem in audio_a has arisen"`
	AudioFaultB     string            `json:"audio_fault_b,omitempty" enum:"caller,callee,both" doc:"The side on which the problem in audio_b has arisen"`
	MOSA            *float64          `json:"mos_a,omitempty" doc:"Estimated MOS of the audio from the caller to the callee, from 1 to 4.41 (ITU-T G.107)"`
	MOSB            *float64          `json:"mos_b,omitempty" doc:"Estimated MOS of the audio from the callee to the caller, from 1 to 4.41 (ITU-T G.107)"`
	LossA           *float64          `json:"loss_a,omitempty" doc:"Percentage of the packets from the caller to the callee that were lost during the talk time"`
	LossB           *float64          `json:"loss_b,omitempty" doc:"Percentage of the packets from the callee to the caller that were lost during the talk time"`
	JitterA         *float64          `json:"jitter_a,omitempty" doc:"Average jitter of the audio from the caller to the callee, in seconds"`
	JitterB         *float64          `json:"jitter_b,omitempty" doc:"Average jitter of the audio from the callee to the caller, in seconds"`
	AudioDelay      *float64          `json:"audio_delay,omitempty" doc:"One-way delay in the network between the parties, in seconds. Known only if both parties send RTCP reports"`
}
