package footprint

// A shape is a kind of value. Choose keys so that they take 3 MB or more, because the rest of the heap varies a little.
//
// build makes one key. Its phases are separated by " | ". A phase is a number of repetitions, followed by commands that are separated
// by ";". See expand for the variables. A first phase that begins with "FT.CREATE" runs once for all keys.
type shape struct {
	name    string
	keys    int
	objects float64 // the most Go objects for each key
	build   string
}

func shapes() []shape {
	const (
		event  = "XADD $key $i-0 type click data $text60"
		group  = "1 XGROUP CREATE $key workers 0 MKSTREAM | "
		index  = "FT.CREATE index SCHEMA f "
		vector = " TYPE FLOAT32 DIM 16 DISTANCE_METRIC L2 | 1 HSET $key f $vector16"
	)
	return []shape{
		{"string/short", 40000, 0.2, "1 SET $key $text50"},
		{"string/3 KB", 1000, 1.3, "1 SET $key $text3000"},
		{"string/over 4 KB", 1000, 3.3, "1 SET $key $text4100"},
		{"string/12 KB", 500, 3.3, "1 SET $key $text12000"},
		{"string/appended", 100, 4, "50 APPEND $key $text1000"},

		{"list/over 8 KB", 400, 13, "84 RPUSH $key $text100"},
		{"list/queue", 10, 130, "500 LPUSH $key $text700 | 1000 LPUSH $key $text700; RPOP $key"},
		{"list/drained", 400, 13, "21 RPUSH $key $text700 | 19 LPOP $key"},
		{"list/2 KB elements", 10, 180, "200 RPUSH $key $text2100"},
		{"list/4 KB elements", 10, 230, "100 RPUSH $key $text4200"},
		{"list/huge", 1, 2400, "40000 RPUSH $key $text100"},

		{"stream/3 entries", 8000, 5.5, "3 " + event},
		{"stream/over a node", 600, 7, "56 " + event},
		{"stream/capped", 20, 60, "600 XADD $key MAXLEN 200 * job $text700"},
		{"stream/huge", 1, 1100, "40000 " + event},
		{"stream/small group", 3000, 24, group + "3 " + event + "; XREADGROUP GROUP workers worker$i STREAMS $key >"},
		{"stream/pending", 1, 1500, group + "30000 XADD $key $i n $i; XREADGROUP GROUP workers w$random4 STREAMS $key >"},
		{"stream/idempotent", 150, 125, "100 XADD $key IDMP producer message$i * data $text60"},

		{"json/small", 10000, 0.2, "1 JSON.SET $key . $json4"},
		{"json/over inline", 700, 13, "1 JSON.SET $key . $json70"},
		{"json/large", 100, 60, "1 JSON.SET $key . $json1000"},

		{"search/text", 10000, 3.6, index + "TEXT | 1 HSET $key f $words8"},
		{"search/tag", 15000, 3, index + "TAG | 1 HSET $key f $words3"},
		{"search/unique tag", 15000, 2.7, index + "TAG | 1 HSET $key f $key"},
		{"search/numeric", 20000, 2.8, index + "NUMERIC | 1 HSET $key f $random1000000"},
		{"search/flat", 10000, 2.5, index + "VECTOR FLAT 6" + vector},
		{"search/hnsw", 8000, 2.6, index + "VECTOR HNSW 8 EF_CONSTRUCTION 10" + vector},

		{"bloom/default", 10000, 0.2, "1 BF.ADD $key item"},
		{"bloom/medium", 1000, 9, "1 BF.RESERVE $key 0.01 3000"},
		{"bloom/large", 500, 9, "1 BF.RESERVE $key 0.01 25000"},
		{"cuckoo", 3000, 8, "1 CF.ADD $key item"},
		{"count-min", 500, 8, "1 CMS.INITBYDIM $key 2000 5"},
		{"top-k", 1000, 16, "1 TOPK.RESERVE $key 50 100 5 0.9 | 1 TOPK.ADD $key a b c d e f g h i j"},
		{"t-digest", 15000, 0.2, "1 TDIGEST.CREATE $key; TDIGEST.ADD $key 1 2 3 4 5 6 7 8 9 10 11 12"},
		{"series/short", 3000, 15, "3 TS.ADD $key $i 1 LABELS sensor $key area north"},
		{"series/long", 150, 13, "300 TS.ADD $key $i 0.$random1000000000"},
		{"array/medium", 600, 10, "50 ARSET $key $i $text100"},
		{"array/huge", 1, 1900, "30000 ARSET $key $i $text100"},
		{"array/sparse", 1, 2500, "30000 ARSET $key $random1000000000 $text100"},
		{"array/1 KB elements", 1, 2600, "5000 ARSET $key $i $text1100"},
		{"vector set/small", 300, 24, "20 VADD $key FP32 $vector128 $i NOQUANT"},
		{"vector set/large", 1, 4800, "8000 VADD $key FP32 $vector128 $i EF 10"},
		{"suggestions", 1, 2200, "20000 FT.SUGADD $key $words12 1"},
	}
}
