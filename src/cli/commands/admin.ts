import { Command } from 'commander'
import { several } from '../settings.ts'
import { duration } from '../settings.ts'
import { command } from './command-builder.ts'

/** drain, forget, weigh, plan, recover, key. */
export function adminCommands(): Command[] {
  return [
    command(
      'drain',
      'Decommission a peer. Its replicas are copied to other peers and verified, and another peer takes over its vote. It gets no new tasks, and waits for the jobs that have run tasks on it. Then it leaves the mesh and stops. Run the command again to see the progress.',
    )
      .argument('<peer>', 'peer name or id')
      .option('--cancel', 'cancel the drain: the peer stays and stores its share of the data again')
      .option('--for-good', 'keep the peer out even if it restarts, until `shoal start` or --cancel')
      .option('--degraded', 'proceed even if too few peers remain for the replication factor')
      .option(
        '--notice <duration>',
        'how long to wait at most for those jobs, which then repeat its tasks (default: 90s)',
        duration('--notice', 0),
      )
      .examples('shoal drain p4', 'shoal drain p4 --notice 10m', 'shoal drain p4 --cancel')
      .runs(async () => (await import('../mesh/mesh-drain.ts')).drain),
    command(
      'forget',
      'Remove a dead peer from the mesh. Use it when the peer will not be restarted. It is refused while the peer is alive or has the only replica of a partition.',
    )
      .argument('<peer>', 'peer name or id')
      .examples('shoal forget p4')
      .runs(async () => (await import('../mesh/mesh-drain.ts')).forget),
    command(
      'weigh',
      'Set the storage weight of a running peer. Its share of the data is proportional to its weight; with 0 it stores none.',
    )
      .argument('<peer>', 'peer name or id')
      .argument('<weight>', '0 to 1000; peers start with 1')
      .examples('shoal weigh p4 2')
      .runs(async () => (await import('../mesh/mesh-drain.ts')).weigh),
    command('plan', 'Predict the effect of a peer failure. Changes nothing.')
      .requiredOption(
        '--if-peer-dies <peer>',
        'peer name or id: show what would be re-replicated, between which peers, how long it would take, and which files would be at risk',
      )
      .examples('shoal plan --if-peer-dies p2')
      .runs(async () => (await import('../mesh/mesh-plan.ts')).showFailurePlan),
    command(
      'recover',
      'Recover from quorum loss or from a backup. Use it when a majority of the voters is permanently lost, or after restoring a data directory. The peers must be stopped.',
    )
      .argument('<dir...>', 'peer data directories, such as .shoal/peers/p1')
      .option('--inspect', 'only show what is readable in each directory, and which has the longest log')
      .option(
        '--unsafe',
        'make this peer the only voter of a new generation of the mesh; changes that its log lacks are lost',
      )
      .option(
        '--rejoin <mesh>',
        'move these peers, with their blocks, to the new generation with this mesh id',
      )
      .option(
        '--restored',
        'mark the directories as restored from a backup: their peers catch up before they vote',
      )
      .option('--yes', 'do not ask for confirmation')
      .examples(
        'shoal recover --inspect .shoal/peers/*',
        'shoal recover --unsafe .shoal/peers/p2',
        'shoal recover --rejoin 0123…cdef .shoal/peers/p4',
        'shoal recover --restored .shoal/peers/p3',
      )
      .runs(async () => (await import('../peer/recover.ts')).recover),
    keyCommand(),
  ]
}

function keyCommand(): Command {
  const rotate = command(
    'rotate',
    'Rotate the mesh key and the HTTP token. The mesh keeps running; peers and clients with only the old key can no longer connect.',
  )
    .option('--without <peer>', 'skip a peer that is down or must not get the new key (repeatable)', several)
    .examples('shoal key rotate', 'shoal key rotate --without p4')
    .runs(async () => (await import('../mesh/rotate-mesh-key.ts')).rotateMeshKey)
  return new Command('key')
    .description('Manage the mesh key.')
    .addHelpText('after', '\nExample:\n  $ shoal key rotate')
    .addCommand(rotate)
}
