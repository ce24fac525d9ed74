---@meta
-- The module API. A 64-bit integer is two unsigned 32-bit halves, the high one first.

---@class redis.Module
---@field type fun(description: redis.TypeDescription): redis.Type declares a data type
---@field command fun(description: redis.ModuleCommand) declares a command
---@field parameter fun(description: redis.Parameter): (fun(): any) declares MODULE.NAME for CONFIG, and returns its getter
---@field check fun(value: any, message: string): any returns the value, or raises the error if it is nil or false
---@field key fun(...: any): string encodes a tuple as a map's key that sorts as the tuple does
---@field unkey fun(key: string): ... decodes the result of module.key
---@field forward fun(command: string, ...: any): any like redis.call, but a callback can return the result as the exact reply
---@field replicate fun(command?: string, ...: any) names a command that repeats the changes of this call on a Redis replica
---@field resume fun(cursor: number|string, left?: integer) makes the server call upgrade again with this cursor; INFO shows left
---@field charge fun(bytes: number, input?: number) counts memory that the command is about to use against query-max-memory
---@field block fun(seconds: number, options?: redis.BlockOptions) runs the command again when one of its keys changes; 0: no timeout
---@field woken fun(): boolean whether the command has blocked before, and now runs again
---@field counter fun(description: redis.Counter): (fun(n?: integer)) declares a counter for INFO, and returns a function that adds to it
---@field db fun(): integer the number of the caller's database
---@field user fun(): string the name of the caller's ACL user
---@field match fun(pattern: string, text: string): boolean whether the text matches a glob pattern, as in SCAN
---@field regex fun(pattern: string): (fun(text: string): boolean)?, string? compiles a regular expression, or returns nil and the reason
---@field notify fun(event: string, key: string) sends a keyspace event
---@field now fun(): integer the server's Unix time in milliseconds
---@field from_primary fun(): boolean whether the call comes from a primary or an append-only file
---@field protocol fun(): integer the caller's RESP version
---@field OK table the reply OK
---@field null lightuserdata a null reply that can stand in a list
---@field buffer fun(size_or_string: integer|string): redis.Buffer a scratch buffer of zeros, or a read-only view of a string
---@field array fun(type: redis.ElementType, from: integer|string|number[]): redis.Array a scratch array, or a view of a string
---@field merge fun(type: redis.ElementType, a: string, b: string, operation: redis.Merge): string Array.merge for the bytes of arrays
---@field rows fun(column: redis.Array, ...: redis.Array): userdata a reply with a row for each element; for one array, a flat list
---@field unpack fun(type: redis.ElementType, s: string, offset?: integer): redis.Array, integer a packed column, and its end
---@field number fun(s: string): number? tonumber, but nil for NaN and for text with spaces or zero bytes
---@field numbers fun(s: string, separator: string): number[]? the numbers between separators, or nil if a part is none
---@field integer fun(s: string): redis.Int64? an integer as INCRBY reads it, or nil
---@field add_floats fun(a: string, b: string, min?: string, max?: string): string? the sum as INCRBYFLOAT computes it; nil if out of range
---@field murmur2 fun(s: string, seed: integer): integer
---@field murmur64a fun(s: string, seed_high: integer, seed_low: integer): integer, integer
---@field xxh3 fun(s: string, seed_high: integer, seed_low: integer): integer, integer
---@field add64 redis.Operator64
---@field mul64 redis.Operator64
---@field xor64 redis.Operator64
---@field mod64 fun(high: integer, low: integer, modulus: integer): integer

---@alias redis.Operator64 fun(a_high: integer, a_low: integer, b_high: integer, b_low: integer): integer, integer

---@class redis.ModuleCommand
---@field syntax string such as 'RING.CREATE key [SIZE size:integer]'
---@field options? string[] groups of options that follow the syntax, such as '[NX|XX] [EX seconds:integer]'
---@field callback fun(...): any receives the arguments in the order of the syntax, and then the options by name
---@field merge? fun(parts: any[], ...): any makes the reply from what the callback has returned on each shard
---@field summary? string what it does, for COMMAND DOCS
---@field flags? (redis.Flag|'fast'|'blocking'|'fifo'|'verbatim'|'no-repeats')[]
---@field varies? string the order and times in the reply that `evald verify` lets differ, such as '{field value}' or 'ttl:ms'
---@field categories? string[] more ACL categories
---@field errors? table<string, string> error replies by the name of an argument, '*' for the other arguments, 'syntax' or 'arity'

---@class redis.BlockOptions
---@field retry_at? number also runs the command again at this Unix time in milliseconds
---@field on_timeout? any the reply on timeout, instead of null

---@class redis.Counter
---@field name string

---@class redis.Parameter
---@field name string
---@field type 'integer'|'number'|'boolean'|'string'
---@field default number|boolean|string
---@field min? number
---@field max? number

---@alias redis.DeclaredValue redis.Value

---@class redis.TypeDescription
---@field name string what TYPE replies
---@field version? integer of the layout
---@field fields? string[] names, each with an optional type: 'count', 'label:string', 'id:int64'
---@field tables? table<string, redis.TableDescription> each is a field of the values
---@field upgrade? fun(value: redis.DeclaredValue, from: integer, cursor: any) converts a value of an older version
---@field wake? fun(value: redis.DeclaredValue, now: integer, key: string) runs once when the deadline of a value has come
---@field rdb? redis.RDB

---@class redis.TableDescription
---@field columns string[] such as 'member:string'. The types are string, number, integer, int64 and numbers
---@field key string the column that identifies a row
---@field indexes? table<string, string[]> the columns by which each index sorts; '-score' descends

---@class redis.Table
---@field set fun(self: redis.Table, ...: any): boolean takes all columns, and returns whether the key is new
---@field get fun(self: redis.Table, key: any): ... the other columns, or nil
---@field delete fun(self: redis.Table, key: any): boolean whether the row existed
---@field count fun(self: redis.Table): integer
---@field keys fun(self: redis.Table): any[]
---@field scan fun(self: redis.Table, cursor: integer, count?: integer): integer, any[] the next cursor or 0, and keys
---@field [string] redis.Index

---@class redis.Index
---@field rank fun(self: redis.Index, key: any): integer? the rank of a row, from 1
---@field at fun(self: redis.Index, rank: integer): ... all columns of the row at a rank, or nil; -1 is the last
---@field first fun(self: redis.Index, ...: any): integer the rank of the first row that does not sort before these leading columns
---@field last fun(self: redis.Index, ...: any): integer the rank of the last row that does not sort after them
---@field slice fun(self: redis.Index, first: integer, last: integer, reverse?: boolean, ...: string): redis.Slice of the named columns
---@field delete fun(self: redis.Index, first: integer, last: integer): integer removes the rows between two ranks

---@class redis.Slice
---@field flat fun(self: redis.Slice): redis.Slice makes it one list of all cells
---@field list fun(self: redis.Slice): any[] its reply as Lua values

---@class redis.RDB
---@field version? integer
---@field newest? integer the highest version that load takes, if above the one that save writes
---@field save fun(value: redis.DeclaredValue, write: fun(format: string, ...))
---@field load fun(value: redis.DeclaredValue, read: (fun(format: string): ...), version: integer)
---@field copy? fun(value: redis.DeclaredValue, restored_as: string?) adjusts the value that COPY or RESTORE has made

---@class redis.Type
---@field open fun(key: string): redis.Value? raises WRONGTYPE for another type
---@field find fun(key: string): redis.Value?, boolean? returns nil, true for another type
---@field create fun(key: string): redis.Value returns an empty value
---@field search fun(query: redis.TermQuery): string[] returns the keys of the matching values that the caller may read, in order

---@alias redis.Term string|{prefix: string}

---@class redis.TermQuery
---@field all? (redis.Term|redis.Term[])[] a value has each term, and one term of each list
---@field any? redis.Term[] it has at least one
---@field none? redis.Term[] it has none

---@class redis.Value
---@field buffer fun(self: redis.Value, n: integer): redis.Buffer
---@field delete fun(self: redis.Value)
---@field map fun(self: redis.Value, n: integer): redis.Map
---@field memo fun(self: redis.Value, f: fun(value: redis.Value): string): string the result of f, which is reused while the value is the same
---@field terms fun(self: redis.Value): string[]
---@field set_terms fun(self: redis.Value, terms: string[]) replaces the terms by which Type.search finds the value
---@field wake_at fun(self: redis.Value, ms: integer?) sets the deadline in Unix milliseconds; nil clears it
---@field deadline fun(self: redis.Value): integer?
---@field expire_at fun(self: redis.Value, ms: redis.Integer?) sets the expiry of the key in Unix milliseconds; nil clears it
---@field expiry fun(self: redis.Value): redis.Integer?
---@field vectors fun(self: redis.Value, n: integer, options?: redis.VectorOptions): redis.Vectors the first write stores the options
---@field [string] any

---@class redis.VectorOptions
---@field dimensions integer
---@field metric? 'cosine'|'l2'|'ip'
---@field type? 'f32'|'i8'|'bit'
---@field m? integer links per node of the graph
---@field effort? integer candidates considered when a vector is linked

---@class redis.NearestOptions
---@field effort? integer candidates considered in the graph
---@field exact? boolean compares with every vector
---@field accept? fun(id: string): boolean a filter

---@class redis.Vectors
---@field put fun(self: redis.Vectors, id: string, blob: string): boolean whether the id is new
---@field get fun(self: redis.Vectors, id: string): string?
---@field remove fun(self: redis.Vectors, id: string): boolean whether the id existed
---@field count fun(self: redis.Vectors): integer
---@field nearest fun(self: redis.Vectors, blob: string, k: integer, options?: redis.NearestOptions): string[], number[] ids and distances
---@field links fun(self: redis.Vectors, id: string): string[][] the neighbours in the graph, from level 0 up
---@field mutual_links fun(self: redis.Vectors): (fun(rank: integer): integer[][]) in rdb.save: the graph with links in both directions

---@class redis.Map
---@field get fun(self: redis.Map, key: string): string?
---@field set fun(self: redis.Map, key: string, value: string): boolean whether the key is new
---@field delete fun(self: redis.Map, key: string): boolean whether the key existed
---@field count fun(self: redis.Map, from?: string, to?: string): integer
---@field rank fun(self: redis.Map, key: string): integer, boolean the rank that the key has or would have, and whether it exists
---@field at fun(self: redis.Map, rank: integer): string?, string? the key and value at a rank; -1 is the last
---@field range fun(self: redis.Map, from?: string, to?: string, limit?: integer, reverse?: boolean): string[], string[]
---@field values fun(self: redis.Map, from?: string, to?: string, limit?: integer, reverse?: boolean): string[] range without the keys
---@field numbers fun(self: redis.Map, from?: string, to?: string, limit?: integer, reverse?: boolean): redis.Array values as f64, or NaN
---@field slice fun(self: redis.Map, first: integer, last: integer, reverse?: boolean): string[], string[]
---@field scan fun(self: redis.Map, cursor: integer, count: integer): integer, string[], string[] the next cursor or 0, keys and values
---@field delete_range fun(self: redis.Map, from?: string, to?: string, limit?: integer): integer

---@alias redis.ElementType 'u8'|'u16'|'u32'|'i32'|'i64'|'f32'|'f64'
---@alias redis.Element number|redis.Int64
---@alias redis.Reduction fun(self: redis.Array, first?: integer, last?: integer): redis.Element?
---@alias redis.Product fun(self: redis.Array, other: redis.Array, first?: integer, last?: integer): number
---@alias redis.Merge 'band'|'bor'|'bxor'|'bandnot'
---@alias redis.Combination fun(self: redis.Array, other: redis.Array): redis.Array

---@class redis.Array
---@field slice fun(self: redis.Array, first?: integer, last?: integer): redis.Array a view of the same bytes
---@field list fun(self: redis.Array, first?: integer, last?: integer): redis.Element[]
---@field bytes fun(self: redis.Array, first?: integer, last?: integer): string
---@field pack fun(self: redis.Array, codec: 'delta'|'xor', first?: integer, last?: integer): string
---@field search fun(self: redis.Array, x: redis.Element, first?: integer, last?: integer): integer, boolean the first that is >= x
---@field sum redis.Reduction
---@field min redis.Reduction
---@field max redis.Reduction
---@field dot redis.Product
---@field squared_distance redis.Product
---@field fill fun(self: redis.Array, x: redis.Element): redis.Array
---@field copy redis.Combination sets the elements to those of the other array
---@field sort fun(self: redis.Array, follower?: redis.Array): redis.Array
---@field add fun(self: redis.Array, other: redis.Array|redis.Element, weight?: redis.Element, overflow?: 'error'|'saturate'): redis.Array
---@field accumulate fun(self: redis.Array): redis.Array replaces each element by the sum up to it
---@field merge fun(self: redis.Array, other: redis.Array, operation: redis.Merge): redis.Array of two sorted sets
---@field band redis.Combination
---@field bor redis.Combination
---@field bxor redis.Combination
---@field bandnot redis.Combination
---@field [integer] redis.Element

---@alias redis.Getter fun(self: redis.Buffer, offset: integer): number
---@alias redis.Setter fun(self: redis.Buffer, offset: integer, n: number)

---@class redis.Buffer
---@field size fun(self: redis.Buffer): integer
---@field resize fun(self: redis.Buffer, bytes: integer)
---@field read fun(self: redis.Buffer, offset?: integer, length?: integer): string
---@field write fun(self: redis.Buffer, offset: integer, s: string)
---@field set fun(self: redis.Buffer, s: string)
---@field find fun(self: redis.Buffer, s: string, offset: integer): integer?
---@field bit fun(self: redis.Buffer, i: integer): boolean
---@field set_bit fun(self: redis.Buffer, i: integer, on: boolean)
---@field probe fun(self: redis.Buffer, n: integer, modulus: integer, ...: integer|boolean): boolean double hashing
---@field array fun(self: redis.Buffer, type: redis.ElementType, offset?: integer, count?: integer, stride?: integer): redis.Array
---@field move fun(self: redis.Buffer, to: integer, from: integer, length: integer)
---@field bits fun(self: redis.Buffer, from: integer, width: integer): integer|redis.Int64 an int64 if the width is above 53
---@field set_bits fun(self: redis.Buffer, from: integer, width: integer, x: redis.Integer)
---@field count_bits fun(self: redis.Buffer, from?: integer, count?: integer): integer
---@field next_bit fun(self: redis.Buffer, from: integer, on?: boolean): integer?
---@field set_bits_at fun(self: redis.Buffer, positions: redis.Array, on: boolean)
---@field bit_positions fun(self: redis.Buffer, type: redis.ElementType): redis.Array of the bits that are set, in ascending order
---@field u64 fun(self: redis.Buffer, offset: integer): integer, integer
---@field set_u64 fun(self: redis.Buffer, offset: integer, high: integer, low: integer)
---@field i64 fun(self: redis.Buffer, offset: integer): redis.Int64
---@field set_i64 fun(self: redis.Buffer, offset: integer, n: redis.Integer)
---@field u8 redis.Getter
---@field set_u8 redis.Setter
---@field u16 redis.Getter
---@field set_u16 redis.Setter
---@field u32 redis.Getter
---@field set_u32 redis.Setter
---@field i32 redis.Getter
---@field set_i32 redis.Setter
---@field f32 redis.Getter
---@field set_f32 redis.Setter
---@field f64 redis.Getter
---@field set_f64 redis.Setter
