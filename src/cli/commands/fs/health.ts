import type { Command } from 'commander'
import { command } from '../command-builder.ts'

/** fsck, verify. */
export function healthCommands(): Command[] {
  return [
    command(
      'fsck',
      'Report missing, corrupt and under-replicated partitions. Reads no data: it uses metadata, peer liveness and the faults that peers have already found. Exits with 0 only if everything is healthy.',
    )
      .argument('[path]', 'file, or directory to check recursively', String, '/')
      .option('--files', 'also list healthy files')
      .option('--blocks', 'list all partitions and blocks')
      .option('--locations', 'list the peers that hold each partition')
      .examples('shoal fs fsck', 'shoal fs fsck /data --files --blocks --locations')
      .runsOnFiles(async () => (await import('../../files/fsck.ts')).fsck),
    command(
      'verify',
      'Verify the checksums of all replicas. The peers read their replicas and repair bad ones. Exits with 0 only if every replica was read and is good.',
    )
      .argument('<path...>', 'files, or directories to verify recursively')
      .examples('shoal fs verify /books/moby-dick.txt', 'shoal fs verify /data')
      .runsOnFiles(async () => (await import('../../files/verify.ts')).verify),
  ]
}
