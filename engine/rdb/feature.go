package rdb

// feature names what a server needs beyond Redis 7.0 to load a converted value, or returns "".
func feature(value []byte) string {
	switch value[0] {
	case typeValkeyHash, typeHashMetadata, typeHashListpackEx:
		return "field-ttl"
	case typeStreamListpacks5:
		return "xnack"
	case typeArray:
		return arrayName
	case typeModule:
		r := decoder{rest: value[1:]}
		switch name, _ := moduleType(r.length()); name {
		case "ReJSON-RL":
			return "json"
		case "MBbloom--", "MBbloomCF", "CMSk-TYPE", "TopK-TYPE", "TDIS-TYPE":
			return "bloom"
		case "TSDB-TYPE":
			return "timeseries"
		case "vectorset":
			return name
		case "evald-raw":
			return "evald"
		}
		return "other-modules"
	}
	return ""
}
