// The shop of docs/build/checkout.md, whose source checkout_test.go passes. Its calls run in the background.
import { pathToFileURL } from 'node:url';

export default {
  async 'connect.shop'(evald, { source, warehouse, prices }) {
    const code = source.replace("'evald'", JSON.stringify(pathToFileURL(evald.require.resolve('evald'))));
    const { Shop, SoldOutError } = await import(`data:text/javascript,${encodeURIComponent(code)}`);
    const ask = async (...path) => {
      const response = await fetch([warehouse, ...path].join('/'));
      if (!response.ok) throw new (response.status === 410 ? SoldOutError : Error)(await response.text());
      return response.text();
    };
    const shop = new Shop(evald, { deliver: (...args) => ask('deliver', ...args), takeBack: (...args) => ask('back', ...args) }, prices);
    shop.charge = (user, id, amount) => shop.wallet(user).charge(id, amount).then(() => {}, (error) => {
      if (error.name !== 'InsufficientError') throw error;
      return { status: '402' };
    });
    return { shop, results: [] };
  },
  'shop.start'({ shop, results }, { call, user, id, item, amount }) {
    const number = results.push(null) - 1;
    shop[call](user, id, item || amount).then(
      (response) => (results[number] = response ?? { status: '200' }),
      (error) => (results[number] = { error: String(error) }),
    );
    return number;
  },
  'shop.cancel'() {}, // the caller of a promise can only stop waiting
  'shop.result': ({ results }, { number }) => results[number],
};
