import { parseResources } from '../../base/resources.ts'
import { PEER } from '../../node/config.ts'
import { byteCount } from '../settings.ts'
import type { CommandBuilder } from './command-builder.ts'

/** Adds the options of `shoal peer` and `shoal up` that say what each peer offers to tasks. */
export function withBudgetOptions<Options>(builder: CommandBuilder<[], Options>) {
  return builder
    .option(
      '--resources <labels>',
      'custom resources of each peer, which tasks request with withResources(), such as gpu=1,ssd=2 (repeatable)',
      parseResources,
    )
    .choice(
      '--tasks <place>',
      'run tasks in child processes or in threads of the peer (default: processes on Linux, elsewhere threads)',
      ['processes', 'threads'],
    )
    .option(
      '--memory <size>',
      'memory budget per peer for tasks, cache and outputs, in addition to what an idle peer uses, such as 512mb (default: based on system memory)',
      byteCount('--memory', PEER.memoryBytesMin),
    )
    .option(
      '--cache-memory <size>',
      'memory for cached partitions per peer, such as 256mb (default: a quarter of --memory, or an eighth of the system memory available to its workers)',
      byteCount('--cache-memory', 0),
    )
    .option(
      '--cache-disk <size>',
      'disk space for cached partitions, for storage levels such as DISK_ONLY (default: 8gb)',
      byteCount('--cache-disk', 0),
    )
    .option(
      '--packages-disk <size>',
      'disk space for the packages and files that programs send (default: 16gb)',
      byteCount('--packages-disk', 0),
    )
}
