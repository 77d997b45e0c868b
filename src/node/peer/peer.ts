import { hostname } from 'node:os'
import { join } from 'node:path'
import {
  asBlockId,
  hasLabels,
  peerResources,
  raceAbort,
  ShoalError,
  silentLogger,
  sleep,
  systemClock,
  toWire,
  withDeadline,
  type FileId,
  type Logger,
  type PeerId,
} from '../../base/index.ts'
import {
  DiskBlockStore,
  FileService,
  RepairDriver,
  type FileServicePorts,
  BLOCK_STORE_DEFAULTS,
} from '../../dht/index.ts'
import { MembershipDriver, type LeaderView } from '../../gossip/index.ts'
import { AddressKeeper } from './address-keeper.ts'
import { askToBeMember } from './admission.ts'
import { bootstrap, type Bootstrapped } from './bootstrap.ts'
import { ChaosOrders } from '../messages/chaos-orders.ts'
import { PEER } from '../config.ts'
import { DrainWatch } from '../leader/drain-watch.ts'
import { handlePlacementOrders } from '../leader/placement-orders.ts'
import { diskId } from '../disk/disk-id.ts'
import { DataDirectory } from '../disk/data-directory.ts'
import { answerWhy } from '../log/election-view.ts'
import { replicaTargets } from '../executor/cache/replica-targets.ts'
import { answerFindFiles } from '../client/file-search.ts'
import { isFar } from '../far-peers.ts'
import { serveInvitations } from './invitation-service.ts'
import { callToJoin } from './join-calls.ts'
import { Executor } from '../executor/executor.ts'
import { filePorts } from './file-ports.ts'
import { answerEvents, EventLog } from '../jobs/events/event-log.ts'
import { storeReplicatedEvents } from '../jobs/events/event-replicas.ts'
import { answerDetached } from '../jobs/detached/detached-service.ts'
import { DeferredReplies } from '../jobs/leader/deferred-replies.ts'
import { JobService } from '../jobs/leader/job-service.ts'
import { KnownAddresses } from '../disk/known-addresses.ts'
import { LeaderRole } from '../leader/leader-role.ts'
import { leaderChanged } from '../messages/log-messages.ts'
import { missesLeader } from '../messages/report-messages.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { MembersView } from '../status/members-view.ts'
import { defaultTaskPlace, defaultWorkers, thisMachine } from '../machine.ts'
import { memoryBudget } from './memory-budget.ts'
import { DirectoryGuard } from '../disk/directory-guard.ts'
import { MeshLog } from '../log/mesh-log.ts'
import { Mesh } from '../client/mesh.ts'
import { advertisable } from '../../net/client.ts'
import { LanDiscovery, type PeerTransport } from '../../net/index.ts'
import { outputHandler } from '../log/output-commits.ts'
import { storePart } from '../executor/results/part-files.ts'
import { BundleSweeper } from '../packages/bundle-sweeper.ts'
import { SessionSweeper } from '../leader/session-sweeper.ts'
import { METERS, PeerMeter } from './peer-meter.ts'
import type { PeerOptions } from '../peer-options.ts'
import { PeerReporter } from '../status/peer-reporter.ts'
import { leaderSilence, statusOf } from '../status/peer-status.ts'
import { Relay } from './relay.ts'
import { giveUpFailedStore } from '../log/store-failure.ts'
import { VERSION } from '../version.ts'
import { checkUpgrade } from './upgrade-check.ts'

/** A running peer. Disposing of it stops it gracefully. */
export interface Peer extends AsyncDisposable {
  readonly id: PeerId
  readonly name: string
  readonly meshId: string
  /** Multiaddrs at which it can be joined or attached to now. Loopback addresses only where it has no others. */
  addresses(): string[]
  /** Multiaddrs that it listens on. They include loopback addresses, and none that it was told to announce. */
  listening(): string[]
  /** The mesh's secret as it is now: `shoal key rotate` replaces it. */
  meshKey(): Uint8Array
  /** Files and datasets, with this peer as requester. */
  readonly mesh: Mesh
  /** Has the peer tell the others where it serves HTTP. */
  tellHttp(url: string): void
  /** Resolves when the peer is a member, a leader is known, and the mesh has the voters its size asks for. */
  ready(options?: { signal?: AbortSignal; timeoutMs?: number; peers?: number }): Promise<void>
  /** Resolves with the reason when the peer cannot go on: its disk failed, or the mesh refused it. */
  readonly failed: Promise<ShoalError>
  /** Resolves when the peer was drained (`shoal drain`) and has left the mesh. Its process should stop it now. */
  readonly drained: Promise<void>
  /** Leaves the mesh for good, so that others copy its blocks at once, and stops. */
  leave(): Promise<void>
  stop(): Promise<void>
}

/** Starts a peer. `createPeer` describes the options. */
export async function startPeer({ resources = {}, ...rest }: PeerOptions): Promise<Peer> {
  const options = { ...rest, resources: peerResources(resources, 'resources') }
  const log = options.log ?? silentLogger
  await checkUpgrade(options, log)
  await using stack = new AsyncDisposableStack()
  const directory = stack.use(await DataDirectory.open(options.dataDirectory))
  const base = await bootstrap(directory, options, log)
  stack.use(base.transport)
  const meshLog = stack.use(
    await MeshLog.start({
      transport: base.transport,
      directory: directory.metaPath,
      meshId: base.meshId,
      genesis: base.genesis,
      ...(options.raft === undefined ? {} : { raft: options.raft }),
      ...(options.voters === undefined ? {} : { voters: options.voters }),
      ...(options.metadataSpace === undefined ? {} : { space: options.metadataSpace }),
      log: log.child({ part: 'log' }),
    }),
  )
  if (base.genesis) await directory.writeMesh({ meshId: base.meshId, name: base.name, generation: 1 })
  const { diskReserveBytes } = options
  const chaos = options.allowChaos === true ? stack.use(new ChaosOrders()) : undefined
  chaos?.start(base.transport, log)
  const store = stack.use(
    await DiskBlockStore.open({
      directory: directory.path,
      peer: base.name,
      ...(diskReserveBytes === undefined ? {} : { diskReserveBytes }),
      ...(chaos === undefined ? {} : { fs: chaos.fs }),
    }),
  )
  const known = stack.use(new KnownAddresses(directory.path, log))
  const events = stack.use(
    await EventLog.open({ directory: directory.eventsPath, log: log.child({ part: 'events' }) }),
  )
  const replicas = stack.use(
    await EventLog.open({
      directory: join(directory.eventsPath, 'replicas'),
      log: log.child({ part: 'events' }),
    }),
  )
  const isDetached = (jobId: string): boolean => meshLog.state.jobs.get(jobId)?.detached !== undefined
  stack.use(storeReplicatedEvents({ transport: base.transport, replicas, isDetached }))
  const peer = new RunningPeer({ options, directory, base, meshLog, store, known, events, replicas, log })
  stack.defer(() => peer.close())
  await peer.start()
  peer.resources = stack.move()
  return peer
}

class RunningPeer implements Peer {
  readonly id: PeerId
  readonly name: string
  readonly meshId: string
  readonly mesh: Mesh
  readonly #options: PeerOptions
  readonly #base: Bootstrapped
  readonly #transport: PeerTransport
  readonly #meshLog: MeshLog
  readonly #membership: MembershipDriver
  readonly #members: MembersView
  readonly #addresses: AddressKeeper
  readonly #files: FileService
  readonly #ports: FileServicePorts
  readonly #repair: RepairDriver
  readonly #executor: Executor
  readonly #workers: number
  readonly #tasksBytes: number
  readonly #jobs: JobService
  readonly #relay: Relay
  readonly #role: LeaderRole
  readonly #known: KnownAddresses
  #knownBefore: readonly string[] = []
  readonly #log: Logger
  readonly #closing = new AbortController()
  readonly #failure = Promise.withResolvers<ShoalError>()
  #guard: DirectoryGuard | undefined
  readonly #drained = Promise.withResolvers<void>()
  readonly #drainWatch: DrainWatch
  readonly #sessions: SessionSweeper
  readonly #bundles: BundleSweeper
  #reporter: PeerReporter | undefined
  #discovery: LanDiscovery | undefined
  readonly #leaderListeners = new Set<() => void>()
  readonly #startedMs = systemClock.nowMs()
  #admitted = false
  #leading: number | undefined
  #announcedTerm = 0
  #http: string | undefined
  /** Log, transport and data directory, which are closed last. */
  resources: AsyncDisposableStack | undefined

  constructor(parts: {
    options: PeerOptions
    directory: DataDirectory
    base: Bootstrapped
    meshLog: MeshLog
    store: DiskBlockStore
    known: KnownAddresses
    events: EventLog
    replicas: EventLog
    log: Logger
  }) {
    const { options, directory, base, meshLog, store, known, events, replicas, log } = parts
    const { transport } = base
    const resources = hasLabels(options.resources) && { resources: options.resources }
    this.#options = options
    this.#base = base
    this.#transport = transport
    this.#meshLog = meshLog
    this.#known = known
    this.#log = log
    this.id = transport.self
    this.name = base.name
    this.meshId = base.meshId
    this.#membership = new MembershipDriver({
      transport,
      info: { name: base.name, addresses: this.addresses(), labels: this.#labels(), ...resources },
      ...(options.membership === undefined ? {} : { options: options.membership }),
      logger: log.child({ part: 'members' }),
    })
    this.#members = new MembersView(transport.self, meshLog, this.#membership)
    this.#addresses = new AddressKeeper({
      transport,
      membership: this.#membership,
      record: peer => meshLog.state.members.member(peer),
      propose: (command, signal) => meshLog.proposeMember(command, { signal }),
      log,
    })
    this.#ports = filePorts({ transport, store, meshLog, members: this.#members, log })
    this.#files = new FileService(this.#ports, {
      ...options.files,
      ...(options.copyBytesPerSecond === undefined ? {} : { copyBytesPerSecond: options.copyBytesPerSecond }),
    })
    giveUpFailedStore({ self: this.id, store, meshLog, log, signal: this.#closing.signal })
    this.#repair = new RepairDriver(
      {
        ...this.#ports,
        askToCopy: (peer, request, copyOptions) => this.#files.askToCopy(peer, request, copyOptions),
      },
      options.repair,
    )
    this.#relay = new Relay({ transport, leader: meshLog.leader })
    this.#jobs = new JobService({
      transport,
      notLeader: () => this.#leaderHint(),
      meshVersion: () => meshLog.state.version.number,
    })
    const answers = new DeferredReplies()
    const machine = thisMachine()
    this.#workers = options.workers ?? defaultWorkers(machine, options)
    const budget = memoryBudget(options, this.#workers, machine)
    this.#tasksBytes = budget.tasksBytes
    this.#executor = new Executor(
      {
        transport,
        leader: () => meshLog.log.leader()?.peerId,
        isFar: peer => isFar(meshLog.state.members.member(this.id), meshLog.state.members.member(peer)),
        readSmallBlocks: (blockIds, signal, onRemote) =>
          this.#files.smallBlocks.readFirst(blockIds.map(asBlockId), { signal, onRemote }),
        readBlock: (blockId, range, _holders, signal) =>
          this.#files.readPlanned(asBlockId(blockId), { ...range, signal }),
        readFile: (path, signal) => this.mesh.fs.get(path, { signal }),
        putPart: (part, source) => storePart(this.#files, part, source),
        draftPartitionBytes: () => this.#files.draftPartitionBytes(),
        replicaTargets: key => replicaTargets(this.id, this.#members.replicaTargets(), key),
        deliver: this.#relay.deliver,
        withAnswer: ready => answers.take(ready),
        peers: () => this.#members.living(),
        log: log.child({ part: 'executor' }),
      },
      {
        name: base.name,
        workers: this.#workers,
        ...resources,
        tasks: options.tasks ?? defaultTaskPlace(),
        ...(options.packages === undefined ? {} : { packages: options.packages }),
        packagesDiskBytes: options.packagesDiskBytes,
        dataDirectory: directory.path,
        outputDirectory: directory.outputPath,
        ...budget,
        cacheDiskBytes: options.cacheDiskBytes ?? PEER.cacheDiskBytes,
        diskReserveBytes: options.diskReserveBytes ?? BLOCK_STORE_DEFAULTS.diskReserveBytes,
      },
    )
    this.#role = new LeaderRole({
      transport,
      meshLog,
      membership: this.#membership,
      repair: this.#repair,
      jobs: this.#jobs,
      files: this.#files,
      deliver: this.#relay.deliver,
      answers,
      events,
      members: this.#members,
      log,
    })
    answerEvents({ transport, events, replicas, leads: () => this.#jobs.leading?.term })
    this.#drainWatch = new DrainWatch({
      self: this.id,
      ...handlePlacementOrders({
        transport,
        meshLog,
        files: this.#ports,
        graceMs: options.repair?.graceMs,
        bytesPerSecond: options.copyBytesPerSecond,
      }),
      readBarrier: barrier => meshLog.readBarrier(barrier),
      leads: () => meshLog.log.status().role === 'leader',
      handOver: () => meshLog.log.handOver({ timeoutMs: 1_000 }),
      onDrained: () => {
        void this.#sayGoodbye().then(() => this.#drained.resolve())
      },
      log: log.child({ part: 'drain' }),
    })
    this.mesh = new Mesh(this.#access(), log)
    METERS.set(this.mesh, new PeerMeter({ transport, meshLog, executor: this.#executor, events, directory }))
    this.#bundles = new BundleSweeper({ files: this.mesh.fs, running: () => this.#jobs.bundlePaths(), log })
    this.#sessions = new SessionSweeper({
      files: this.mesh.fs,
      knows: session => this.#jobs.leading?.knowsSession(session),
      log,
    })
  }

  get drained(): Promise<void> {
    return this.#drained.promise
  }

  get failed(): Promise<ShoalError> {
    return this.#failure.promise
  }

  /**
   * Ends the peer. When its data directory is gone, it reports that instead of the failed write that follows from it.
   */
  async #onFatal(error: ShoalError): Promise<void> {
    const lost = await this.#guard?.look()
    this.#failure.resolve(lost ?? error)
  }

  async start(): Promise<void> {
    const { state, log } = this.#meshLog
    const known = await this.#known.read()
    this.#knownBefore = known
    this.#guard = await DirectoryGuard.start({ path: this.#options.dataDirectory })
    void this.#guard.lost.then(error => this.#failure.resolve(error))
    void this.#transport.taken.then(error => this.#failure.resolve(error))
    log.onFatal(error => void this.#onFatal(error))
    this.#meshLog.onApplied(command => {
      if (command.part === 'gossip') this.#onMembersChanged()
      if (command.part === 'dht') this.#repair.onApplied(command.command)
      if (
        command.part === 'dht' &&
        (command.command.type === 'commit-file' || command.command.type === 'put-file')
      )
        this.#onFile(command.command.fileId)
      if (command.part === 'dht' && command.command.type === 'put-files')
        for (const { fileId } of command.command.files) this.#onFile(fileId)
      if (
        command.part === 'dht' &&
        command.command.type === 'stage-files' &&
        command.command.part !== undefined
      )
        this.#jobs.leading?.detached?.onFile(`${command.command.directory}/${command.command.part}`)
    })
    this.#meshLog.onRestored(() => this.#onMembersChanged())
    this.#transport.setWantedPeers(() =>
      state.members
        .members()
        .filter(member => member.state !== 'left')
        .map(member => member.peerId),
    )
    // A peer that joins is alive in gossip before the log has it, and may need a relay to ask the leader.
    this.#transport.setMembers(
      peer =>
        (state.members.member(peer)?.state ?? 'left') !== 'left' ||
        this.#membership.member(peer)?.state === 'alive',
    )
    this.#transport.onConnection((peer, change) => {
      if (change === 'closed') this.#jobs.leading?.executors.suspect(peer)
    })
    this.#membership.onChange((change, { peerId, stopped }) => {
      this.#addresses.refresh(peerId)
      if (change === 'updated' || change === 'alive') this.#saveAddresses()
      if (change === 'dead' && stopped !== true) this.#transport.disconnect(peerId)
      if (change === 'quarantined' || change === 'released') this.#onMembersChanged()
    })
    this.#onMembersChanged()
    this.#relay.start()
    this.#jobs.start()
    await this.#executor.start()
    this.#files.start()
    outputHandler(this.#transport, this.#meshLog)
    answerDetached({ transport: this.#transport, meshLog: this.#meshLog })
    answerFindFiles(this.#transport, barrier => this.#ports.readBarrier(barrier))
    serveInvitations({
      transport: this.#transport,
      keys: this.#base.keys.ring,
      meshLog: this.#meshLog,
      log: this.#log,
    })
    answerWhy({ transport: this.#transport, meshLog: this.#meshLog, name: this.name })
    const statusParts = {
      transport: this.#transport,
      meshLog: this.#meshLog,
      membership: this.#membership,
      files: this.#ports,
      blocks: () => this.#files.health.status(),
      version: VERSION,
      meshId: this.meshId,
      name: this.name,
      workers: this.#workers,
      resources: this.#options.resources,
      tasksBytes: this.#tasksBytes,
      workerUsage: () => this.#executor.workerUsage,
      startedMs: this.#startedMs,
      clock: systemClock,
    }
    statusOf(statusParts)
    this.#reporter = new PeerReporter({
      ...statusParts,
      runningTasks: () => this.#executor.runningTasks,
      resourcesInUse: () => this.#executor.resourcesInUse,
      spilledBytes: () => this.#executor.spilledBytes,
      http: () => this.#http,
      shuffleTraffic: () => this.#executor.shuffleTraffic,
      kept: () => this.#executor.kept,
      memoryBytes: this.#options.memoryBytes,
      diskId: () => diskId(this.#options.dataDirectory),
    })
    this.#reporter.start()
    this.#meshLog.onLeader(view => this.#onLeader(view))
    const seeds = [...known]
    for (const member of state.members.members()) {
      if (member.peerId !== this.id) seeds.push(...member.addresses)
    }
    if (seeds.length > 0) this.#membership.join(seeds)
    void callToJoin({
      transport: this.#transport,
      addresses: this.#options.join ?? [],
      isFound: () => log.status().leader !== undefined,
      signal: this.#closing.signal,
      log: this.#log,
    })
    if (this.#options.mdns ?? !/^(?:1|true|yes|on)$/i.test(process.env['SHOAL_NO_MDNS'] ?? '')) {
      this.#discovery = new LanDiscovery({
        transport: this.#transport,
        meshId: this.#base.meshId,
        isLost: () => log.leader() === undefined || missesLeader(leaderSilence(statusParts)),
        log: this.#log,
      })
    }
    this.mesh.start()
    this.#addresses.start()
    this.#drainWatch.start()
    this.#sessions.start()
    this.#bundles.start()
    this.#transport.handlersComplete()
    void this.#join()
  }

  addresses(): string[] {
    return advertisable(this.#transport.addresses())
  }

  meshKey(): Uint8Array {
    return this.#base.keys.ring.current
  }

  listening(): string[] {
    return this.#transport.listening()
  }

  tellHttp(url: string): void {
    this.#http = url
  }

  async ready(options: { signal?: AbortSignal; timeoutMs?: number; peers?: number } = {}): Promise<void> {
    using deadline = withDeadline('the mesh to be ready', options.timeoutMs ?? 60_000, options.signal)
    const failed = this.failed.then(error => Promise.reject(error))
    failed.catch(() => {})
    while (!this.#isReady(options.peers ?? 1)) await raceAbort(Promise.race([sleep(25), failed]), deadline)
  }

  #isReady(peers: number): boolean {
    const { leader, voters, votersTarget, votersCommitted } = this.#meshLog.log.status()
    const { members } = this.#meshLog.state
    const up = members.members().filter(member => member.state === 'up').length
    const grown = votersCommitted && voters.length >= votersTarget
    return this.#admitted && leader !== undefined && up >= peers && grown
  }

  async leave(): Promise<void> {
    await this.#sayGoodbye()
    await this.stop()
  }

  /**
   * Leaves the mesh, and waits until the log says so: a service may start this peer again at once, and it must not be taken
   * for one that still drains.
   */
  async #sayGoodbye(): Promise<void> {
    this.#addresses[Symbol.dispose]()
    this.#membership.leave()
    await sleep(PEER.leaveLingerMs)
    using deadline = withDeadline('the log to name this peer as left', PEER.leaveLogMs, this.#closing.signal)
    try {
      await this.#meshLog.proposeMember({ type: 'peer-leave', peerId: this.id }, { signal: deadline })
    } catch (error) {
      // The leader will hear of it by gossip.
      this.#log.debug({ error: toWire(error) }, 'the log does not say yet that this peer has left')
    }
  }

  async stop(): Promise<void> {
    if (this.#closing.signal.aborted) return
    this.#meshLog.log.retire()
    await this.#meshLog.log.handOver({ timeoutMs: 1_000 })
    // After that the new leader need not wait for a silent one.
    this.#membership.stop()
    await this.close()
    await this.resources?.disposeAsync()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return
    this.#closing.abort(new ShoalError('CANCELLED', { what: 'this peer, which is stopping' }))
    this.#guard?.[Symbol.dispose]()
    this.#addresses[Symbol.dispose]()
    this.#drainWatch[Symbol.dispose]()
    this.#reporter?.[Symbol.dispose]()
    this.#sessions.stop()
    this.#bundles.stop()
    await this.#discovery?.[Symbol.asyncDispose]()
    await this.mesh.closeJobs()
    this.#role.resign()
    await this.#executor.close()
    await this.#files[Symbol.asyncDispose]()
    await this.#membership[Symbol.asyncDispose]()
  }

  #labels(): { host: string; zone: string } {
    return { host: this.#options.host ?? hostname(), zone: this.#options.zone ?? '' }
  }

  async #join(): Promise<void> {
    const { signal } = this.#closing
    const { weight } = this.#options
    const refusal = await askToBeMember(
      this.#meshLog,
      {
        peerId: this.id,
        name: this.name,
        // As gossip has them: no more than a record may hold.
        addresses: this.#membership.member(this.id)?.addresses ?? [],
        labels: this.#labels(),
        ...(weight === undefined ? {} : { weight }),
        directoryId: this.#base.directoryId,
      },
      { signal, log: this.#log },
    )
    if (refusal !== undefined) this.#failure.resolve(refusal)
    else this.#admitted = !signal.aborted
    if (this.#admitted) this.#addresses.admitted()
  }

  #onMembersChanged(): void {
    for (const { peerId } of this.#meshLog.state.members.members()) this.#addresses.refresh(peerId)
    this.#saveAddresses()
    this.#meshLog.log.setPeers(this.#members.learners())
    this.#repair.onMembers(this.#members.placed())
  }

  #saveAddresses(): void {
    const others = this.#meshLog.state.members.members().filter(({ peerId }) => peerId !== this.id)
    const present = others.flatMap(({ peerId, state }) =>
      state === 'left' ? [] : [this.#transport.addressesOf(peerId)],
    )
    // Before the log has come, what an earlier process knew is all there is.
    const known = others.length === 0 ? this.#knownBefore.map(address => [address]) : present
    this.#known.save([...known, this.#transport.listening()])
  }

  #onLeader(view: LeaderView): void {
    const leads = view.ready ? view.term : undefined
    if (leads !== this.#leading) {
      this.#leading = leads
      if (leads === undefined) this.#role.resign()
      else this.#role.lead(leads)
    }
    if (view.leader !== undefined && view.term > this.#announcedTerm) {
      this.#announcedTerm = view.term
      this.#log.info({ leader: view.leader, term: view.term }, 'a leader serves')
      for (const listener of this.#leaderListeners) listener()
      for (const { peer, role } of this.#transport.connections()) {
        if (role === 'client') this.#transport.send(peer, leaderChanged, { term: view.term })
      }
    }
  }

  /** A log entry named this file. The entry may have been refused: the receivers look for themselves. */
  #onFile(fileId: FileId): void {
    const keeper = this.#jobs.leading?.detached
    const path = keeper === undefined ? undefined : this.#meshLog.state.namespace.pathOf(fileId)
    if (path !== undefined) keeper?.onFile(path)
  }

  #leaderHint(): { leader?: PeerId; term: number } {
    const { leader, term } = this.#meshLog.log.status()
    return leader === undefined || leader === this.id ? { term } : { leader, term }
  }

  /** How this peer's own `Mesh` reaches the mesh: the peer relays for itself. */
  #access(): MeshAccess {
    const transport = this.#transport
    return {
      requester: () => ({ client: this.id, relay: this.id, epoch: 0 }),
      callLeader: (type, head, options = {}) => this.#meshLog.leader.call(type, head, options),
      callPeer: (peer, type, head, options) => transport.call(peer, type, head, options),
      callAttached: (type, head, options) => transport.call(this.id, type, head, options),
      handle: (type, handler) => transport.handle(type, handler),
      onLeaderChange: listener => {
        this.#leaderListeners.add(listener)
      },
      // A peer never loses the connection to itself.
      onReattached: () => {},
    }
  }
}
