import { ignoring, hasCode, ShoalError, type ErrorCode } from '../../base/index.ts'
import { normalisePath, REPLICATION } from '../../dht/index.ts'
import { json, type Reply } from '../route.ts'
import { planAttributes } from './attributes.ts'
import type { Call } from './call.ts'
import { DEFAULT_MODE } from './file-status.ts'
import { invalidParameter } from './parameters.ts'
import { remoteException } from './remote-exception.ts'

/** Operations that change the namespace or attributes. Where HDFS returns false instead of an error, so do they. */

const ABSENT = ['NOT_FOUND', 'NOT_A_DIRECTORY'] as const

export async function mkdirs(call: Call): Promise<Reply> {
  const { fs, path, signal } = call
  const setAttributes = await planAttributes(call, 'directory')
  const { created } = await fs.mkdir(path, { parents: true, signal })
  if (created) await setAttributes()
  return json({ boolean: true })
}

export async function rename(call: Call): Promise<Reply> {
  const { fs, path, query, signal } = call
  const to = normalisePath(query.required('destination'))
  const options = query.text('renameoptions')
  if (options !== undefined) return await renameExactly(call, to, /\boverwrite\b/i.test(options))
  if (path === '/' || to.startsWith(`${path}/`)) return json({ boolean: false })
  const moving = to === path ? fs.stat(path, { signal }) : fs.mv(path, to, { signal })
  return json({ boolean: (await moving.catch(ignoring(...ABSENT, 'ALREADY_EXISTS'))) !== undefined })
}

/** The rename of Hadoop's FileContext never moves into a directory, and fails with errors. */
async function renameExactly(call: Call, to: string, overwrite: boolean): Promise<Reply> {
  const { fs, path, signal } = call
  if (to === path) {
    await fs.stat(path, { signal })
    throw new ShoalError('ALREADY_EXISTS', { path }, `the source and the destination are both ${path}`)
  }
  await fs.rename(path, to, { overwrite, signal })
  return {}
}

export async function remove({ fs, path, query, signal }: Call): Promise<Reply> {
  const options = { recursive: query.flag('recursive'), skipTrash: query.flag('skiptrash'), signal }
  return json({
    boolean: path !== '/' && (await fs.rm(path, options).catch(ignoring(...ABSENT))) !== undefined,
  })
}

export async function setReplication({ fs, path, query, signal }: Call): Promise<Reply> {
  const setting = fs.setReplication(path, query.replication ?? REPLICATION, { signal })
  return json({ boolean: (await setting.catch(ignoring(...ABSENT, 'IS_A_DIRECTORY'))) !== undefined })
}

export async function setPermission({ fs, path, query, signal }: Call): Promise<Reply> {
  await fs.setAttributes(path, { mode: query.mode ?? DEFAULT_MODE.directory }, { signal })
  return {}
}

export async function setOwner({ fs, path, query, signal }: Call): Promise<Reply> {
  const [owner, group] = [query.name('owner'), query.name('group')]
  if (owner === undefined && group === undefined)
    throw invalidParameter('owner', 'give an owner, a group, or both')
  const names = { ...(owner !== undefined && { owner }), ...(group !== undefined && { group }) }
  await fs.setAttributes(path, names, { signal })
  return {}
}

/** Access times are not stored. A time of -1 changes nothing. */
export async function setTimes({ fs, path, query, signal }: Call): Promise<Reply> {
  const modifiedMs = query.integer('modificationtime', -1, DATE_MS_MAX) ?? -1
  if (modifiedMs === -1) await fs.stat(path, { signal })
  else await fs.setAttributes(path, { modifiedMs }, { signal })
  return {}
}

/** No `Date` could show a later time. */
const DATE_MS_MAX = 8.64e15

/** -1 clears a quota, and Java's Long.MAX_VALUE leaves it unchanged. */
export async function setQuota({ fs, path, query, signal }: Call): Promise<Reply> {
  const limits: { names?: number | null; bytes?: number | null } = {}
  for (const [what, name] of [
    ['names', 'namespacequota'],
    ['bytes', 'storagespacequota'],
  ] as const) {
    const limit = query.integer(name, -1) ?? Infinity
    if (Number.isSafeInteger(limit)) limits[what] = limit === -1 ? null : limit
  }
  await fs.setQuota(path, limits, { signal })
  return {}
}

/** Every directory may have snapshots. */
export async function allowSnapshot({ fs, path, signal }: Call): Promise<Reply> {
  await fs.snapshots(path, { signal })
  return {}
}

export async function createSnapshot({ fs, path, query, signal }: Call): Promise<Reply> {
  const snapshot = await fs.createSnapshot(path, query.text('snapshotname'), { signal })
  return json({ Path: snapshot.path })
}

export async function renameSnapshot({ fs, path, query, signal }: Call): Promise<Reply> {
  await fs.renameSnapshot(path, query.required('oldsnapshotname'), query.required('snapshotname'), { signal })
  return {}
}

export async function deleteSnapshot({ fs, path, query, signal }: Call): Promise<Reply> {
  await fs.deleteSnapshot(path, query.required('snapshotname'), { signal })
  return {}
}

export async function concat({ fs, path, query, signal }: Call): Promise<Reply> {
  const sources = query.required('sources').split(',')
  return await replyAfter(fs.concat(path, sources, { signal }), 'INVALID_PATH', {})
}

/** HDFS answers false while it still recovers the last block. Here the file is ready at once. */
export async function truncate({ fs, path, query, signal }: Call): Promise<Reply> {
  const length = query.integer('newlength')
  if (length === undefined) throw invalidParameter('newlength', 'it is missing')
  const options = { skipTrash: query.flag('skiptrash'), signal }
  const cutting = fs.truncate(path, Math.min(length, Number.MAX_SAFE_INTEGER), options)
  return await replyAfter(cutting, 'CONFIG_INVALID', json({ boolean: true }))
}

/** @param broken the code of a violated precondition, for which HDFS has its own exception */
async function replyAfter(work: Promise<unknown>, broken: ErrorCode, reply: Reply): Promise<Reply> {
  try {
    await work
    return reply
  } catch (error) {
    if (!hasCode(error, broken)) throw error
    return remoteException('HadoopIllegalArgumentException', error.message)
  }
}
