import { Command, type Command as CommandType } from 'commander'
import { numberFrom, settingsOf, shared } from '../settings.ts'
import type { StatusOptions } from '../mesh/mesh-status.ts'

export function statusCommand(): CommandType {
  const command = new Command('status')
    .description(
      'Show the health of the mesh. Lists the peers, the leader, the replication state, poor links and any problems.',
    )
    .option(
      '--watch [seconds]',
      'refresh until Ctrl-C (default: every 2 s)',
      numberFrom('--watch', 0.1, 86_400),
    )
    .option(
      '--check',
      'print only problems, for monitoring; exit code 0: well, 3: degraded, 4: critical, 1: no peer answers',
    )
  return shared(
    command,
    'shoal status',
    'shoal status --check',
    'shoal status --watch',
    'shoal status --peer p2 --json',
  ).action(async ({ check, ...options }: StatusOptions & { check?: true }, self: CommandType) => {
    if (check === true) {
      const { showCheck } = await import('../mesh/mesh-check.ts')
      await showCheck(settingsOf(self))
      return
    }
    const { showStatus } = await import('../mesh/mesh-status.ts')
    await showStatus(options, settingsOf(self))
  })
}
