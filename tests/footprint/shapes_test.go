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

		{"hash/session", 10000, 0.2, "1 HSET $key user 7 seen 1700000000 data $text300"},
		{"hash/job", 8000, 0.2, "1 HSET $key name mail data $text200 opts $text100 added 1700000000 delay 0 priority 0 tries 1 state new"},
		{"hash/expiring fields", 30000, 0.2, "1 HSETEX $key EX 9999 FIELDS 3 a $text10 b $text10 c $text10"},
		{"hash/over 4 KB", 1000, 6.5, "1 HSET $key user 7 seen 1700000000 data $text4200"},
		{"hash/513 fields", 250, 9, "513 HSET $key field$i $text30"},
		{"hash/huge", 1, 300, "40000 HSET $key field$i $text100"},
		{"hash/huge with expiries", 1, 300, "30000 HSETEX $key EX 9999 FIELDS 1 field$i $text100"},

		{"set/long member", 10000, 0.2, "1 SADD $key a b $text300"},
		{"set/129 members", 600, 1.5, "43 SADD $key a$text25$i b$text25$i c$text25$i"},
		{"set/513 integers", 800, 1.5, "57 SADD $key ${i}00001 ${i}00002 ${i}00003 ${i}00004 ${i}00005 ${i}00006 ${i}00007 ${i}00008 ${i}00009"},
		{"set/257 members", 150, 8, "257 SADD $key $text60$i"},
		{"set/huge", 1, 300, "40000 SADD $key $text100$i"},

		{"sorted set/long member", 10000, 0.2, "1 ZADD $key 1 a 2 $text300"},
		{"sorted set/200 members", 2000, 1.5, "50 ZADD $key $i player:a$i $i player:b$i $i player:c$i $i player:d$i"},
		{"sorted set/257 members", 150, 10, "257 ZADD $key $random9999 $text30$i"},
		{"sorted set/huge", 1, 300, "40000 ZADD $key $random999999 $text60$i"},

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
