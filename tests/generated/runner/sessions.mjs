const peek = (sessions, { token = '' }) => sessions.get(token, { touch: false });

export default {
  'connect.sessions': (evald, options) => evald.sessions(options),
  'sessions.create': (sessions, { user = null, fields }) => sessions.create(user, fields),
  'sessions.get': (sessions, { token }) => sessions.get(token),
  'sessions.peek': peek,
  'sessions.login': async (sessions, call) => sessions.login(await peek(sessions, call), call.user, call.fields),
  'sessions.rotate': async (sessions, call) => sessions.rotate(await peek(sessions, call)),
  'sessions.destroy': (sessions, { token }) => sessions.destroy(token),
  'sessions.destroyAll': (sessions, { user }) => sessions.destroyAll(user),
};
