/* A Redis module for the tests, with the port trail.lua. A trail is a list of strings at the positions 1 to n.
 * Like real modules, it replicates one command as another, and saves its elements in an order of its own. */

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* The part of the module API that it needs. Handles are opaque. */
typedef int Command(void *ctx, void **argv, int argc);
typedef struct {
	uint64_t version;
	void *(*load)(void *io, int version);
	void (*save)(void *io, void *value);
	void (*rewrite)(void *io, void *key, void *value);
	void *memory, *digest;
	void (*free)(void *value);
	int (*aux_load)(void *io, int version, int when);
	void (*aux_save)(void *io, int when);
	int aux_when;
} Methods;

#define API(X) \
	X(void, SetModuleAttribs, (void *, const char *, int, int)) \
	X(int, CreateCommand, (void *, const char *, Command *, const char *, int, int, int)) \
	X(void *, CreateDataType, (void *, const char *, int, Methods *)) \
	X(void, AutoMemory, (void *)) \
	X(void *, OpenKey, (void *, void *, int)) \
	X(int, KeyType, (void *)) \
	X(void *, ModuleTypeGetValue, (void *)) \
	X(int, ModuleTypeSetValue, (void *, void *, void *)) \
	X(void *, CreateStringFromString, (void *, void *)) \
	X(void, FreeString, (void *, void *)) \
	X(int, StringToLongLong, (void *, long long *)) \
	X(int, ReplyWithLongLong, (void *, long long)) \
	X(int, ReplyWithArray, (void *, long)) \
	X(int, ReplyWithString, (void *, void *)) \
	X(int, ReplyWithError, (void *, const char *)) \
	X(int, Replicate, (void *, const char *, const char *, ...)) \
	X(void, EmitAOF, (void *, const char *, const char *, ...)) \
	X(void, SaveUnsigned, (void *, uint64_t)) \
	X(uint64_t, LoadUnsigned, (void *)) \
	X(void, SaveString, (void *, void *)) \
	X(void *, LoadString, (void *))
#define DECLARE(result, name, parameters) static result(*name) parameters;
API(DECLARE)

enum { READ = 1, WRITE = 2, EMPTY = 0, MODULE = 6 };

typedef struct {
	long long count;
	void **items;
} Trail;

static void *type;

/* Returns the key's trail, or NULL. */
static Trail *open_trail(void *ctx, void *name, int mode) {
	AutoMemory(ctx);
	void *key = OpenKey(ctx, name, mode);
	if (KeyType(key) == EMPTY && mode & WRITE) ModuleTypeSetValue(key, type, calloc(1, sizeof(Trail)));
	return KeyType(key) == MODULE ? ModuleTypeGetValue(key) : NULL;
}

/* Position 0 stands for the next one. */
static int put(void *ctx, void *name, long long position, void *item) {
	Trail *t = open_trail(ctx, name, READ | WRITE);
	if (!t || (position && position != t->count + 1)) return ReplyWithError(ctx, "ERR not the next position");
	t->items = realloc(t->items, ++t->count * sizeof(void *));
	t->items[t->count - 1] = CreateStringFromString(NULL, item);
	Replicate(ctx, "TRAILSET", "sls", name, t->count, item);
	return ReplyWithLongLong(ctx, t->count);
}

/* TRAILADD key item */
static int add(void *ctx, void **argv, int argc) {
	return argc == 3 ? put(ctx, argv[1], 0, argv[2]) : ReplyWithError(ctx, "ERR syntax error");
}

/* TRAILSET key position item */
static int set(void *ctx, void **argv, int argc) {
	long long position;
	if (argc != 4 || StringToLongLong(argv[2], &position)) return ReplyWithError(ctx, "ERR syntax error");
	return put(ctx, argv[1], position, argv[3]);
}

/* TRAILLIST key */
static int list(void *ctx, void **argv, int argc) {
	Trail *t = argc == 2 ? open_trail(ctx, argv[1], READ) : NULL;
	ReplyWithArray(ctx, t ? t->count : 0);
	for (long long i = 0; t && i < t->count; i++) ReplyWithString(ctx, t->items[i]);
	return 0;
}

static void save(void *io, void *value) {
	Trail *t = value;
	SaveUnsigned(io, t->count);
	for (long long i = t->count; i > 0; i--) {
		SaveUnsigned(io, i);
		SaveString(io, t->items[i - 1]);
	}
}

static void *load(void *io, int version) {
	Trail *t = calloc(1, sizeof(Trail));
	t->count = LoadUnsigned(io);
	t->items = calloc(t->count, sizeof(void *));
	for (long long i = 0; i < t->count; i++) {
		uint64_t position = LoadUnsigned(io);
		t->items[position - 1] = LoadString(io);
	}
	return t;
}

static void rewrite(void *io, void *key, void *value) {
	Trail *t = value;
	for (long long i = 1; i <= t->count; i++) EmitAOF(io, "TRAILSET", "sls", key, i, t->items[i - 1]);
}

static void release(void *value) {
	Trail *t = value;
	for (long long i = 0; i < t->count; i++) FreeString(NULL, t->items[i]);
	free(t->items);
	free(t);
}

static int load_aux(void *io, int version, int when) { return LoadUnsigned(io) != 7; }
static void save_aux(void *io, int when) { SaveUnsigned(io, 7); }

/* With an argument, it also saves data outside keys: 1 before them, 2 after them. With a second, TRAILLIST is also called TDIGEST.CDF. */
int RedisModule_OnLoad(void *ctx, void **argv, int argc) {
	int (*find)(const char *, void *) = *(void **)ctx; /* the first word of a context */
#define FIND(result, name, parameters) if (find("RedisModule_" #name, &name)) return 1;
	API(FIND)
	SetModuleAttribs(ctx, "trails", 1, 1);
	Methods methods = {.version = 2, .load = load, .save = save, .rewrite = rewrite, .free = release};
	long long when;
	if (argc > 0 && !StringToLongLong(argv[0], &when)) methods.aux_load = load_aux, methods.aux_save = save_aux, methods.aux_when = when;
	type = CreateDataType(ctx, "trailtype", 2, &methods);
	if (argc > 1 && CreateCommand(ctx, "tdigest.cdf", list, "readonly", 1, 1, 1)) return 1;
	return !type || CreateCommand(ctx, "trailadd", add, "write", 1, 1, 1) || CreateCommand(ctx, "trailset", set, "write", 1, 1, 1) ||
		CreateCommand(ctx, "traillist", list, "readonly", 1, 1, 1);
}
