#!/usr/bin/env escript
%% Decodes H.323 messages with the ASN.1 codec of Erlang, which shares no code with package per.
%%
%% "oracle.escript compile" compiles the three ASN.1 modules in the current directory.
%% "oracle.escript decode FILE" reads lines that hold a type and hexadecimal digits, and prints each value as JSON.
-mode(compile).

main(["compile"]) ->
    lists:foreach(fun build/1, ["H235-SECURITY-MESSAGES", "MULTIMEDIA-SYSTEM-CONTROL", "H323-MESSAGES"]);
main(["decode", File]) ->
    {ok, Text} = file:read_file(File),
    [io:put_chars([decode(string:split(Line, " ")), $\n]) || Line <- string:lexemes(Text, "\n")].

%% Leaving out the encoders and the optimisations saves most of the compile time.
build(Name) ->
    ok = asn1ct:compile(Name ++ ".asn", [per, maps, noobj]),
    {ok, Forms} = epp:parse_file(Name ++ ".erl", []),
    Options = [export_all, no_copt, no_ssa_opt, no_postopt, no_bool_opt, no_share_opt, no_bsm_opt, no_type_opt],
    {ok, _, Beam} = compile:forms(lists:filter(fun decodes/1, Forms), Options),
    ok = file:write_file(Name ++ ".beam", Beam).

decodes({attribute, _, export, _}) -> false;
decodes({attribute, _, dialyzer, _}) -> false;
decodes({function, _, Name, _, _}) -> not lists:prefix("enc", atom_to_list(Name));
decodes(_) -> true.

decode([Kind, Hex]) ->
    {Module, Type} = type(Kind),
    case Module:decode(Type, binary:decode_hex(Hex)) of
        {ok, Value} -> json(Value);
        {error, _} -> "null"
    end.

type(<<"uuie">>) -> {'H323-MESSAGES', 'H323-UserInformation'};
type(<<"ras">>) -> {'H323-MESSAGES', 'RasMessage'};
type(<<"h245">>) -> {'MULTIMEDIA-SYSTEM-CONTROL', 'MultimediaSystemControlMessage'};
type(<<"olc">>) -> {'MULTIMEDIA-SYSTEM-CONTROL', 'OpenLogicalChannel'}.

%% A CHOICE becomes an object with one member, and a string becomes an array of numbers.
json(V) when is_boolean(V); is_integer(V) -> io_lib:write(V);
json(V) when is_atom(V) -> [$", atom_to_list(V), $"];
json(V) when is_bitstring(V) -> json(binary_to_list(<<V/bitstring, 0:((8 - bit_size(V) rem 8) rem 8)>>));
json(V) when is_list(V) -> [$[, lists:join($,, [json(character(E)) || E <- V]), $]];
json(V) when is_map(V) -> [${, lists:join($,, [[json(K), $:, json(E)] || {K, E} <- maps:to_list(V)]), $}];
json({asn1_OPENTYPE, V}) -> json(V);
json({Name, V}) when is_atom(Name) -> json(#{Name => V});
json(OID) -> [$", lists:join($., [integer_to_list(Arc) || Arc <- tuple_to_list(OID)]), $"].

%% No object identifier of H.323 has four arcs that start with 0.0, so such a tuple is a character of a BMPString.
character({0, 0, High, Low}) -> High * 256 + Low;
character(V) -> V.
