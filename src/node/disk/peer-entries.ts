import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { orUndefined } from '../../base/fallbacks.ts'
import { GIT_IGNORE_FILE } from './git-ignore.ts'

/** Tells a peer's files from those of the user, who may have chosen a project's folder as the data directory. */

/** The folders of a data directory in which a starting peer deletes files. */
export const CLEARED_FOLDERS = ['bad', 'events', 'output', 'packages', 'tmp', 'trash']

/** The empty file that a running peer has locked. It stays afterwards, because its removal would race with the next peer. */
export const LOCK_FILE = 'peer.lock'

const REPLACED_FILES = ['identity.key', 'mesh.json', 'mesh.key', 'rotation.key']

/** All that a peer creates in its data directory, as patterns. Files are replaced through hidden drafts. */
export const PEER_ENTRIES = [
  ...REPLACED_FILES.flatMap(name => [name, `.${name}.*`]),
  'addresses.json',
  'addresses.json.new',
  'http-port',
  'postgres-port',
  LOCK_FILE,
  'lock.[0-9]*',
  'blocks',
  'meta',
  ...CLEARED_FOLDERS,
]

/** What is no sign that the user has files in a folder. */
const INCIDENTAL = [GIT_IGNORE_FILE, 'lost+found', '.DS_Store']

const PEER_ENTRY = new RegExp(`^(?:${PEER_ENTRIES.join('|').replaceAll('.', '\\.').replaceAll('*', '.*')})$`)

export function isPeerEntry(name: string): boolean {
  return PEER_ENTRY.test(name)
}

/** Whether a peer has started in the folder. A peer that is to join anew has no identity. */
export function isDataDirectory(folder: string): boolean {
  const has = (name: string): boolean => existsSync(join(folder, name))
  return has('meta') && (has('identity.key') || has('mesh.json'))
}

/** False if the folder cannot be listed. */
export function hasOnlyPeerEntries(folder: string): boolean {
  const names = orUndefined(() => readdirSync(folder))
  return names?.every(name => isPeerEntry(name) || INCIDENTAL.includes(name)) === true
}
