/**
 * The distributed file system: the replicated namespace, placement on a hash ring, block storage and transfer, and
 * re-replication. Read `files/file-service.ts`, `namespace/namespace.machine.ts` and `repair/repair.machine.ts` first.
 */
export * from './block-id.ts'
export type * from './store/block-store.ts'
export * from './client.ts'
export { dhtCommandSchema } from './command-schemas.ts'
export * from './config.ts'
export * from './dht-commands.ts'
export * from './namespace/namespace-commands.ts'
export * from './worker.ts'
export { draftsPrefixIn } from './store/block-paths.ts'
export { DiskBlockStore } from './store/disk-block-store.ts'
export type { StoreFs } from './store/store-fs.ts'
export { systemFs } from './store/system-fs.ts'
export { Namespace } from './namespace/namespace.machine.ts'
export { planSteps, type Plan } from './slots/placement.ts'
export type { RingPeer } from './slots/ring.ts'
export { SlotTable } from './slots/slot-table.machine.ts'
export type { FileServicePorts } from './file-ports.ts'
export { FileService } from './files/file-service.ts'
export { RepairDriver, type RepairDriverOptions } from './repair/repair-driver.ts'
export type { RepairMember } from './repair/repair.machine.ts'
