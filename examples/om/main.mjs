// A product catalog with unchanged Redis OM, and a script that finds and reserves a product in one atomic step.
// Run it with: examples/run.sh ./evald om
import assert from "node:assert/strict";
import process from "node:process";
import { createClient } from "redis";
import { Repository, Schema } from "redis-om";

const url = process.env.REDIS_URL;
assert(url, "set REDIS_URL");
const redis = createClient({ url });
await redis.connect();

const products = new Repository(
  new Schema("product", {
    name: { type: "text" },
    tags: { type: "string[]" },
    price: { type: "number", sortable: true },
    stock: { type: "number" },
  }),
  redis,
);
await products.createIndex();
await products.save("1", { name: "Trail running shoes", tags: ["sale"], price: 80, stock: 1 });
await products.save("2", { name: "Road running shoes", tags: ["sale", "new"], price: 120, stock: 4 });
await products.save("3", { name: "Walking boots", tags: ["new"], price: 150, stock: 2 });

/** @returns {Promise<string[]>} the running gear in stock, cheapest first */
async function available() {
  const found = await products.search().where("name").matches("run").and("stock").gt(0).sortAscending("price").all();
  return found.map((product) => String(product.name));
}
assert.deepEqual(await available(), ["Trail running shoes", "Road running shoes"]);

const reserveCheapest = `
local key = redis.call('FT.SEARCH', 'product:index', '@tags:{$tag} @stock:[1 +inf]', 'PARAMS', 2, 'tag', ARGV[1],
  'SORTBY', 'price', 'LIMIT', 0, 1, 'NOCONTENT', 'DIALECT', 2)[2]
if key then redis.json.numincrby(key, '$.stock', -1) end
return key`;
console.log("reserved", await redis.eval(reserveCheapest, { arguments: ["sale"] }));

const left = await available();
assert.deepEqual(left, ["Road running shoes"]);
console.log("still available:", left.join(", "));
await redis.quit();
