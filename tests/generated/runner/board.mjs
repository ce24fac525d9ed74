export default {
  'connect.board': (evald, { group, name, ...options }) => evald.board(group, name, options),
  'board.create': (board) => board.create(),
  'board.submit': (board, { member, score, op }) => board.submit(member, score, { op }),
  'board.remove': (board, { member }) => board.remove(member),
  'board.top': async (board) => (await board.top()).map((row) => row.member),
};
