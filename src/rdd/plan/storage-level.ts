import type { z } from 'zod'
import { ShoalError } from '../../base/errors.ts'
import type * as schema from './schema/plan-schema.ts'

/** A storage level as plain data, for plans. */
export type CacheLevel = z.infer<typeof schema.cacheLevel>

/** The name of a {@link StorageLevel}, which `persist` accepts in its place. */
export type StorageLevelName =
  | 'NONE'
  | 'MEMORY_ONLY'
  | 'MEMORY_ONLY_2'
  | 'MEMORY_AND_DISK'
  | 'MEMORY_AND_DISK_2'
  | 'DISK_ONLY'
  | 'DISK_ONLY_2'
  | 'DISK_ONLY_3'

/**
 * Where the partitions of a persisted RDD are cached, and on how many peers. The levels have PySpark's names, and you
 * cannot create others. All store rows serialized, like Spark's `_SER` levels. Replicas are placed on different hosts
 * if possible.
 * @example
 * mesh.range(10).persist(StorageLevel.DISK_ONLY_2).getStorageLevel().replication // → 2
 */
export class StorageLevel {
  /** Not cached. */
  static readonly NONE = new StorageLevel('NONE', false, false, 1)
  /** In memory. A partition that does not fit is recomputed whenever it is needed. */
  static readonly MEMORY_ONLY = new StorageLevel('MEMORY_ONLY', true, false, 1)
  /** Like MEMORY_ONLY, on two peers. */
  static readonly MEMORY_ONLY_2 = new StorageLevel('MEMORY_ONLY_2', true, false, 2)
  /** In memory, or on disk if it does not fit. If the disk budget is full too, the partition is recomputed. */
  static readonly MEMORY_AND_DISK = new StorageLevel('MEMORY_AND_DISK', true, true, 1)
  /** Like MEMORY_AND_DISK, on two peers. */
  static readonly MEMORY_AND_DISK_2 = new StorageLevel('MEMORY_AND_DISK_2', true, true, 2)
  /** On disk. A partition that does not fit in the disk budget is recomputed whenever it is needed. */
  static readonly DISK_ONLY = new StorageLevel('DISK_ONLY', false, true, 1)
  /** Like DISK_ONLY, on two peers. */
  static readonly DISK_ONLY_2 = new StorageLevel('DISK_ONLY_2', false, true, 2)
  /** Like DISK_ONLY, on three peers. */
  static readonly DISK_ONLY_3 = new StorageLevel('DISK_ONLY_3', false, true, 3)

  /** The name of the constant. */
  readonly name: StorageLevelName
  /** Whether partitions may be stored in memory. */
  readonly useMemory: boolean
  /** Whether partitions may be stored on disk. */
  readonly useDisk: boolean
  /** The number of peers that store each partition. */
  readonly replication: number

  private constructor(name: StorageLevelName, useMemory: boolean, useDisk: boolean, replication: number) {
    this.name = name
    this.useMemory = useMemory
    this.useDisk = useDisk
    this.replication = replication
    Object.freeze(this)
  }

  /**
   * Returns the level with this name, or the given level itself.
   * @throws PLAN_INVALID for an unknown name
   */
  static of(level: StorageLevel | StorageLevelName): StorageLevel {
    if (level instanceof StorageLevel) return level
    const known = Object.hasOwn(StorageLevel, level) ? StorageLevel[level] : undefined
    if (known instanceof StorageLevel) return known
    const reason = `${level} is not a storage level; there are ${LEVELS.join(', ')}`
    throw new ShoalError('PLAN_INVALID', { reason }, reason)
  }

  /** Describes the level as PySpark does: `Disk Memory Serialized 2x Replicated`. */
  toString(): string {
    return levelText({ memory: this.useMemory, disk: this.useDisk, copies: this.replication })
  }
}

const LEVELS: readonly StorageLevelName[] = [
  'NONE',
  'MEMORY_ONLY',
  'MEMORY_ONLY_2',
  'MEMORY_AND_DISK',
  'MEMORY_AND_DISK_2',
  'DISK_ONLY',
  'DISK_ONLY_2',
  'DISK_ONLY_3',
]

/** The default for a cached plan node. */
export const MEMORY_LEVEL: CacheLevel = { memory: true, disk: false, copies: 1 }

export function cacheLevelOf({ useMemory, useDisk, replication }: StorageLevel): CacheLevel {
  return { memory: useMemory, disk: useDisk, copies: replication }
}

/** Adds disk to a memory-only level, so that memory pressure drops no partition. */
export function withDisk(level: StorageLevel): StorageLevel {
  if (level === StorageLevel.MEMORY_ONLY) return StorageLevel.MEMORY_AND_DISK
  return level === StorageLevel.MEMORY_ONLY_2 ? StorageLevel.MEMORY_AND_DISK_2 : level
}

/** The level that satisfies two RDDs which share their cached data. */
export function strongerLevel(a: CacheLevel, b: CacheLevel): CacheLevel {
  return {
    memory: a.memory || b.memory,
    disk: a.disk || b.disk,
    copies: Math.max(a.copies, b.copies),
    ...((a.pinned ?? b.pinned) === true && { pinned: true }),
  }
}

export function levelText({ memory, disk, copies }: CacheLevel): string {
  const places = `${disk ? 'Disk ' : ''}${memory ? 'Memory ' : ''}`
  return `${places}Serialized ${copies}x Replicated`
}
