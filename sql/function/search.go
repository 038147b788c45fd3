package function

import "fmt"

// searchFunctions are those of text search that need no configuration, and those of pg_trgm and citext.
const searchFunctions = `
@@(tsvector,tsquery) bool
@@(tsquery,tsvector) bool
@@@(tsvector,tsquery) bool
@@@(tsquery,tsvector) bool
@@(text,tsquery) bool s
@@(text,text) bool s
||(tsvector,tsvector) tsvector
tsvector_concat(tsvector,tsvector) tsvector
length(tsvector) int4
strip(tsvector) tsvector
setweight(tsvector,char) tsvector
setweight(tsvector,char,_text) tsvector
ts_delete(tsvector,text) tsvector
ts_delete(tsvector,_text) tsvector
ts_filter(tsvector,_char) tsvector
tsvector_to_array(tsvector) _text
array_to_tsvector(_text) tsvector
&&(tsquery,tsquery) tsquery
||(tsquery,tsquery) tsquery
<->(tsquery,tsquery) tsquery
!!(tsquery) tsquery
@>(tsquery,tsquery) bool
<@(tsquery,tsquery) bool
tsquery_phrase(tsquery,tsquery) tsquery
tsquery_phrase(tsquery,tsquery,int4) tsquery
numnode(tsquery) int4
get_current_ts_config() regconfig s

similarity(text,text) float4
word_similarity(text,text) float4
strict_word_similarity(text,text) float4
show_trgm(text) _text
show_limit() float4 s
%(text,text) bool s
<%(text,text) bool s
%>(text,text) bool s
<<%(text,text) bool s
%>>(text,text) bool s
<->(text,text) float4
<<->(text,text) float4
<->>(text,text) float4
<<<->(text,text) float4
<->>>(text,text) float4

~<~(citext,citext) bool t
~<=~(citext,citext) bool t
~>~(citext,citext) bool t
~>=~(citext,citext) bool t
strpos(citext,citext) int4
replace(citext,citext,citext) text
split_part(citext,citext,int4) text
translate(citext,citext,text) text
`

// citextCasts are the casts of the extension citext, in the notation of pgCast.
const citextCasts = `
citext text i t
citext varchar i t
citext bpchar a t
citext name a t
text citext a t
varchar citext a t
bpchar citext a t
name citext a t
bool citext a t
`

func (t *table) addSearch() {
	add := func(format string, args ...any) { t.addLines(Scalar, fmt.Sprintf(format, args...)) }
	t.addLines(Scalar, searchFunctions)
	t.addLines(SetReturning, "unnest(tsvector) lexeme:text,positions:_int2,weights:_text")
	t.addLines(Aggregate, "min(citext) citext\nmax(citext) citext")
	for _, op := range []string{"=", "<>", "<", "<=", ">", ">="} {
		for _, name := range []string{"tsvector", "tsquery", "citext"} {
			add("%s(%[2]s,%[2]s) bool t", op, name)
		}
	}
	// Without a configuration, these functions use the session's default_text_search_config.
	for _, f := range [][3]string{
		{"to_tsvector", "text", "tsvector"},
		{"to_tsvector", "json", "tsvector"},
		{"to_tsvector", "jsonb", "tsvector"},
		{"json_to_tsvector", "json,jsonb", "tsvector"},
		{"jsonb_to_tsvector", "jsonb,jsonb", "tsvector"},
		{"ts_headline", "text,tsquery", "text"},
		{"ts_headline", "text,tsquery,text", "text"},
		{"ts_headline", "json,tsquery", "json"},
		{"ts_headline", "json,tsquery,text", "json"},
		{"ts_headline", "jsonb,tsquery", "jsonb"},
		{"ts_headline", "jsonb,tsquery,text", "jsonb"},
		{"to_tsquery", "text", "tsquery"},
		{"plainto_tsquery", "text", "tsquery"},
		{"phraseto_tsquery", "text", "tsquery"},
		{"websearch_to_tsquery", "text", "tsquery"},
	} {
		add("%[1]s(%[2]s) %[3]s s\n%[1]s(regconfig,%[2]s) %[3]s", f[0], f[1], f[2])
	}
	for _, name := range []string{"ts_rank", "ts_rank_cd"} {
		for _, weights := range []string{"", "_float4,"} {
			add("%[1]s(%[2]stsvector,tsquery) float4\n%[1]s(%[2]stsvector,tsquery,int4) float4", name, weights)
		}
	}
}
