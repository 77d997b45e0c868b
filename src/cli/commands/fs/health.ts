import { Command } from 'commander'
import { withAction } from './action.ts'

/** fsck, verify. */
export function healthCommands(): Command[] {
  return [fsck(), verify()]
}

function fsck(): Command {
  const command = new Command('fsck')
    .description(
      'Report missing, corrupt and under-replicated partitions. Reads no data: it uses metadata, peer liveness and the faults that peers have already found. Exits with 0 only if everything is healthy.',
    )
    .argument('[path]', 'file, or directory to check recursively', '/')
    .option('--files', 'also list healthy files')
    .option('--blocks', 'list all partitions and blocks')
    .option('--locations', 'list the peers that hold each partition')
  return withAction(
    command,
    ['shoal fs fsck', 'shoal fs fsck /data --files --blocks --locations'],
    async ([path = '/'], options, settings) => {
      const { fsck: check } = await import('../../files/fsck.ts')
      await check(path, options, settings)
    },
  )
}

function verify(): Command {
  const command = new Command('verify')
    .description(
      'Verify the checksums of all replicas. The peers read their replicas and repair bad ones. Exits with 0 only if every replica was read and is good.',
    )
    .argument('<path...>', 'files, or directories to verify recursively')
  return withAction(
    command,
    ['shoal fs verify /books/moby-dick.txt', 'shoal fs verify /data'],
    async (paths, _options, settings) => {
      const { verify: read } = await import('../../files/verify.ts')
      await read(paths, settings)
    },
  )
}
