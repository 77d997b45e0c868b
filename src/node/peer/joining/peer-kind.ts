import { invalidOption, ShoalError, type Logger } from '../../../base/index.ts'
import { readMeshRecord } from '../../disk/data-directory.ts'
import type { PeerOptions } from '../../peer-options.ts'

/**
 * Decides whether a starting peer is temporary, before anything is created on disk. Without the option it keeps its
 * kind, so that a forgotten flag never puts data on a machine that may vanish.
 * @throws CONFIG_INVALID if a temporary peer has a weight, or no mesh to join
 */
export async function startsAsTemporary(options: PeerOptions, log: Logger): Promise<boolean> {
  const { dataDirectory, weight, join = [], founders = [] } = options
  // The start itself reports a damaged record better.
  const record = await readMeshRecord(dataDirectory).catch(() => undefined)
  const temporary = options.temporary ?? record?.temporary ?? false
  if (typeof temporary !== 'boolean') throw invalidOption('temporary', 'it is true or false')
  if (!temporary) return false
  if (weight !== undefined) throw takesNoWeight()
  if (record === undefined ? join.length + founders.length === 0 : record.founding === true)
    throw cannotFound()
  if (options.temporary === undefined)
    log.info(
      {},
      'this peer stays temporary, as at its last start; --no-temporary makes it store data and vote',
    )
  return true
}

export function cannotFound(): ShoalError {
  const reason =
    'a temporary peer cannot found a mesh, nor be one of its --founders. Start a permanent peer first, and name it with --join'
  return new ShoalError('CONFIG_INVALID', { option: 'temporary', reason }, reason)
}

export function takesNoWeight(): ShoalError {
  return invalidOption('--weight', 'a temporary peer stores no data. Leave it out, or use --no-temporary')
}
