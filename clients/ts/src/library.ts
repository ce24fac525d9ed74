/** Loads a bundled library on one node, without replacing a user's library of the same name. */
import { libraries, version } from './functions.js';

export type Send = (args: string[]) => Promise<unknown>;

/** A library takes the second name if a user's library has the first. Its functions have the same names under both. */
const namesOf = (library: string): string[] => [library, `evald_${library}`];

const start = (name: string): string => `#!lua name=${name}\n-- @library ${name}\n`;

const sourceAs = (library: string, name: string): string => start(name) + libraries[library]!.source.slice(start(library).length);

const versionIn = (source: string): string => /return '(\d+\.\d+\.\d+)'/.exec(source)?.[1] ?? '';

/** Is negative if `have` is older than this package's libraries, and positive if it is newer. Text that is no version gives 0. */
export function compare(have: string): number {
  if (!/^\d+\.\d+\.\d+$/.test(have)) return 0;
  const ours = version.split('.');
  return have.split('.').map((n, i) => Number(n) - Number(ours[i])).find((difference) => difference !== 0) ?? 0;
}

/** Whether a source is the library, of any release. A copy to which a user has added functions is not. */
function isRelease(library: string, source: string): boolean {
  if (!source.includes(`'${library}_version',\n  description = 'Tell which version of the library is loaded.'`)) return false;
  const known = libraries[library]!.functions.filter((name) => source.includes(`function_name = '${name}'`)).length + 1;
  return known === source.split('register_function').length - 1 || compare(versionIn(source)) > 0;
}

/** Returns the strings in a reply, whose shape depends on the driver and the protocol. */
function strings(reply: unknown): string[] {
  if (typeof reply !== 'object' || reply === null || Buffer.isBuffer(reply)) return [String(reply)];
  return (reply instanceof Map ? [...reply.values()] : Object.values(reply)).flatMap(strings);
}

/** Returns the release of a library that a node has, if any. */
async function findRelease(send: Send, library: string): Promise<{ name: string; source: string } | undefined> {
  for (const name of namesOf(library)) {
    const listed = strings(await send(['FUNCTION', 'LIST', 'LIBRARYNAME', name, 'WITHCODE']));
    const source = listed.find((text) => text.startsWith(start(name)) && isRelease(library, text));
    if (source) return { name, source };
  }
  return undefined;
}

/** Returns the version of a library on a node, or '' if it has none. */
export async function loadedVersion(send: Send, library: string): Promise<string> {
  try {
    return String(await send(['FCALL_RO', `${library}_version`, '0']));
  } catch (error) {
    if (/Function not found|with write flag/.test(String(error))) return ''; // the second is a user's function of that name
    if (!/NOPERM/.test(String(error))) throw error;
  }
  return versionIn((await findRelease(send, library))?.source ?? ''); // for a user who may only load
}

/** Replaces the release of a library that a node has, unless that is newer, and returns whether it has one. */
async function replace(send: Send, library: string): Promise<boolean> {
  const found = await findRelease(send, library);
  if (!found) return false;
  const source = sourceAs(library, found.name);
  if (found.source !== source && compare(versionIn(found.source)) <= 0) await send(['FUNCTION', 'LOAD', 'REPLACE', source]);
  return true;
}

/** Loads a library, unless `have`, its version on the node, is newer. It replaces only another release of itself. */
export async function loadLibrary(send: Send, library: string, have: string): Promise<void> {
  if (compare(have) > 0 || (have !== '' && (await replace(send, library)))) return;
  let conflict!: Error;
  for (const name of namesOf(library)) {
    try {
      await send(['FUNCTION', 'LOAD', sourceAs(library, name)]);
      return;
    } catch (error) {
      if (!(error instanceof Error && /already exists/.test(error.message))) throw error;
      conflict = error;
    }
  }
  if (await replace(send, library)) return; // another client may have loaded it meanwhile
  throw new Error(`${conflict.message}, and is not evald's: rename or delete it, so that the bundled library ${library} can be loaded`);
}
