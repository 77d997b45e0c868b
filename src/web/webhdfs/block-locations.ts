import type { LocatedBlock } from '../../dht/client.ts'
import type { PeerStatus } from '../../node/index.ts'
import { hostAndPort } from '../http-address.ts'
import { json, type Reply } from '../route.ts'
import type { Call } from './call.ts'
import { numericId } from './file-status.ts'

/** A peer as HDFS's DatanodeInfo. */
interface DataNode {
  name: string
  ipAddr: string
  hostName: string
  storageID: string
  xferPort: number
  infoPort: number
  ipcPort: number
  networkLocation: string
}

type Block = LocatedBlock & { nodes: DataNode[] }

/** Schedulers use this for data locality. */
export async function getFileBlockLocations(call: Call): Promise<Reply> {
  const { asked } = await blocksOf(call)
  const locations = asked.map(({ offset, bytes, nodes }) => ({
    cachedHosts: [],
    corrupt: nodes.length === 0,
    hosts: nodes.map(node => node.hostName),
    length: bytes,
    names: nodes.map(node => node.name),
    offset,
    storageTypes: nodes.map(() => 'DISK'),
    topologyPaths: nodes.map(node => `${node.networkLocation}/${node.name}`),
  }))
  return json({ BlockLocations: { BlockLocation: locations } })
}

/** The legacy form of `getFileBlockLocations`, for older Hadoop clients. */
export async function getBlockLocations(call: Call): Promise<Reply> {
  const { asked, last } = await blocksOf(call)
  return json({
    LocatedBlocks: {
      fileLength: last === undefined ? 0 : last.offset + last.bytes,
      isLastBlockComplete: true,
      isUnderConstruction: false,
      lastLocatedBlock: last === undefined ? null : locatedBlock(last),
      locatedBlocks: asked.map(locatedBlock),
    },
  })
}

function locatedBlock({ blockId, offset, bytes, nodes }: Block): object {
  return {
    block: { blockPoolId: 'shoal', blockId: numericId(blockId), generationStamp: 1, numBytes: bytes },
    // This is a token whose four fields are empty.
    blockToken: { urlString: 'AAAAAA' },
    cachedLocations: [],
    isCorrupt: nodes.length === 0,
    locations: nodes,
    startOffset: offset,
    storageTypes: nodes.map(() => 'DISK'),
  }
}

async function blocksOf({
  mesh,
  fs,
  path,
  query,
  signal,
}: Call): Promise<{ asked: Block[]; last: Block | undefined }> {
  const start = query.integer('offset') ?? 0
  const end = start + (query.integer('length') ?? Infinity)
  const [{ partitions }, { members }] = await Promise.all([
    fs.locate(path, { signal }),
    mesh.status({ signal }),
  ])
  const nodes = new Map(members.map(member => [member.peerId, dataNode(member)]))
  const blocks = partitions.map(place => ({
    ...place,
    nodes: place.holders.slice(0, place.live).flatMap(holder => nodes.get(holder) ?? []),
  }))
  return {
    asked: blocks.filter(({ offset, bytes }) => offset < end && offset + bytes > start),
    last: blocks.at(-1),
  }
}

function dataNode({
  peerId,
  host,
  zone = 'default-rack',
  addresses,
}: PeerStatus['members'][number]): DataNode {
  const [, , ipAddr = host, , digits = '0'] = addresses[0]?.split('/') ?? []
  const port = Number(digits)
  return {
    name: hostAndPort(ipAddr, port),
    ipAddr,
    hostName: host,
    storageID: peerId,
    xferPort: port,
    infoPort: port,
    ipcPort: port,
    networkLocation: `/${zone}`,
  }
}
