import { ShoalError, type FileId } from '../../../base/index.ts'
import type { NamespaceCommand } from '../namespace-commands.ts'
import { badCommand, type Apply, type CommandContext } from './command-context.ts'
import type { OpenWrite } from '../tree/namespace-state.ts'

/** Commands and checks for the leases of open writes. */

const TOKEN_PATTERN = /^[0-9A-Za-z_-]{1,64}$/

export const abandonFile: Apply<'abandon-file'> = ({ state }, { fileId, lease }) => {
  const write = state.writes.get(fileId)
  if (write === undefined || !isLease(write, lease)) return { ok: true, abandoned: false }
  state.dropWrite(write)
  return { ok: true, abandoned: true }
}

export const extendLease: Apply<'extend-lease'> = (context, command) => {
  const write = leasedWrite(context, command.fileId, command.lease)
  const leaseMs = leaseMsOf(context, { leaseMs: command.leaseMs, token: write.token })
  write.expiresAtMs = Math.max(write.expiresAtMs, context.timeMs + leaseMs)
  return { ok: true, expiresAtMs: write.expiresAtMs }
}

export const expireLeases: Apply<'expire-leases'> = ({ state, timeMs }) => {
  let expired = 0
  for (const write of state.writes.values()) {
    if (write.expiresAtMs > timeMs) continue
    state.dropWrite(write)
    expired++
  }
  return { ok: true, expired }
}

/** Returns the open write. Throws LEASE_LOST if its lease has expired or been taken over. */
export function leasedWrite(
  { state, timeMs }: CommandContext,
  fileId: FileId,
  lease: number | undefined,
): OpenWrite {
  const write = state.writes.get(fileId)
  if (write !== undefined && write.expiresAtMs > timeMs && isLease(write, lease)) return write
  const path = write?.path ?? `file ${fileId}`
  throw new ShoalError(
    'LEASE_LOST',
    { path },
    `the write of ${path} took too long, was given up, or was taken over by another; write it again`,
  )
}

/** Only writes that can be taken over (appends, and those with a token) must present their lease. */
export function isLease(write: OpenWrite, lease: number | undefined): boolean {
  if (lease === undefined) return !write.append && write.token === undefined
  return lease === write.lease
}

export function leaseMsOf(
  { limits }: CommandContext,
  wanted: { leaseMs: number; token?: string | undefined },
): number {
  const max = wanted.token === undefined ? limits.leaseMsMax : limits.tokenLeaseMsMax
  return Math.min(Math.max(wanted.leaseMs, 0), max)
}

export function withToken(
  { state }: CommandContext,
  token: string | undefined,
  matches: (write: OpenWrite) => boolean,
): OpenWrite | undefined {
  if (token === undefined) return undefined
  return state.writes.values().find(write => write.token === token && matches(write))
}

export function checkToken(command: NamespaceCommand, token: string | undefined): void {
  if (token === undefined || TOKEN_PATTERN.test(token)) return
  throw badCommand(command, 'a token has 1 to 64 letters, digits, _ or -')
}

export function checkLeaseLimit({ state, limits }: CommandContext, count = 1): void {
  const limit = limits.leasesMax
  if (state.writes.size + count <= limit) return
  throw new ShoalError('BUSY', { what: 'open writes', limit }, `${limit} writes are open; try again later`)
}
