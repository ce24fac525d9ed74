export default {
  'connect.sessions': (evald, options) => evald.sessions(options),
  'sessions.create': (sessions, { user = null, fields }) => sessions.create(user, fields),
  'sessions.get': (sessions, { token }) => sessions.get(token),
  'sessions.destroyAll': (sessions, { user }) => sessions.destroyAll(user),
};
