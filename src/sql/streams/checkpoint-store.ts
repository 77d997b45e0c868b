import { z } from 'zod'
import { ShoalError } from '../../base/errors.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import type { FileResolver } from '../../rdd/plan/ports/job-runner.ts'
import {
  CHECKPOINTS,
  damaged,
  decodeRecord,
  recordName,
  sequenceOf,
  type CheckpointHead,
  type CheckpointRecord,
} from './checkpoint-record.ts'
import { CheckpointState } from './checkpoint.machine.ts'

/** Reads checkpoints and their holders. Anyone may, also while a holder writes. */

const READ_ATTEMPTS_MAX = 10

const holder = z.object({
  checkpoint: z.string(),
  host: z.string(),
  pid: z.int(),
  /** The id of a submitted program's run. */
  run: z.string().optional(),
})
export type Holder = z.infer<typeof holder>

/** @throws PLAN_INVALID for an invalid name */
export function checkpointPath(name: unknown): string {
  if (typeof name === 'string' && /^\w[\w.-]{0,99}$/.test(name)) return `${CHECKPOINTS}/${name}`
  throw invalid(
    `checkpoint is a name of up to 100 letters, digits, dots, dashes and underscores, such as 'load-events'`,
  )
}

/** The numbers of all records, ascending. */
export async function sequencesOf(
  files: FileResolver,
  name: string,
  options: AbortOptions,
): Promise<number[]> {
  return (await files.store.list(checkpointPath(name), options)).flatMap(
    entry => sequenceOf(entry.name) ?? [],
  )
}

/** Undefined if there is no such checkpoint. @throws CHECKPOINT_INVALID */
export async function loadCheckpoint(
  files: FileResolver,
  name: string,
  options: AbortOptions,
): Promise<CheckpointState | undefined> {
  for (let attempts = 1; ; attempts++) {
    let sequence = (await sequencesOf(files, name, options)).at(-1) ?? 0
    if (sequence === 0) return undefined
    const chain: [number, CheckpointRecord][] = []
    while (sequence > 0) {
      const content = await files.store.read(`${checkpointPath(name)}/${recordName(sequence)}`, options)
      // The holder may have compacted the chain meanwhile.
      if (content === undefined) break
      const record = await decodeRecord(name, content)
      if (record.after >= sequence || (chain[0] && chain[0][1].head.id !== record.head.id))
        throw damaged(name, 'its records do not belong together')
      chain.unshift([sequence, record])
      sequence = record.after
    }
    if (sequence === 0) {
      const state = new CheckpointState(chain[0]![1].head)
      for (const link of chain) state.apply(...link)
      return state
    }
    if (attempts === READ_ATTEMPTS_MAX) throw damaged(name, `${recordName(sequence)} is missing`)
  }
}

export function holderPath(lease: string): string {
  return `${lease}/holder.json`
}

/** The program that has not released the checkpoint. It may have died since. */
export async function holderOf(
  files: FileResolver,
  name: string,
  { lease }: CheckpointHead,
  options: AbortOptions,
): Promise<Holder | undefined> {
  const content = await files.store.read(holderPath(lease), options)
  const found = content && holder.safeParse(JSON.parse(Buffer.from(content).toString())).data
  return found?.checkpoint === name ? found : undefined
}

/**
 * Removes the lease of a holder that has died or is cut off, which can then no longer write.
 * @returns whether there was one @throws CHECKPOINT_HELD if the holder is alive
 */
export async function revokeLease(
  files: FileResolver,
  name: string,
  head: CheckpointHead,
  options: AbortOptions,
): Promise<boolean> {
  const found = await holderOf(files, name, head, options)
  if (found === undefined) return false
  if ((await files.store.hasSessionEnded?.(head.lease, options)) !== true) {
    // The holder may have released it during the wait.
    if ((await holderOf(files, name, head, options)) === undefined) return true
    const program = found.run === undefined ? `process ${found.pid} on ${found.host}` : `run ${found.run}`
    const replace = '. To hand it over to new code, use `shoal submit --replace` with the --name of that run'
    const otherwise =
      head.source.kind === 'rows'
        ? 'wait until it ends'
        : 'choose another name if this loop writes other tables'
    throw new ShoalError(
      'CHECKPOINT_HELD',
      { checkpoint: name },
      `${program} holds the checkpoint ${name}, and only one loop at a time can: stop it, or ${otherwise}${found.run === undefined ? '' : replace}`,
    )
  }
  await files.store.remove(head.lease, { ...options, skipTrash: true })
  return true
}
