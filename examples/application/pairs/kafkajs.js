// Twelve mistakes with kafkajs, each beside the program without it: node kafkajs.js MISTAKE careless|careful
// How each is tested stands in `pairs.txt`.

const { Kafka, Partitioners, logLevel } = require('kafkajs')

const [, , mistake, manner] = process.argv
const isCareless = manner === 'careless'
const kafka = new Kafka({
  clientId: mistake,
  brokers: (process.env.KAFKA_BOOTSTRAP_SERVERS ?? '').split(','),
  logLevel: logLevel.NOTHING,
})
const createPartitioner = Partitioners.DefaultPartitioner

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms))
const numbers = (count) => [...Array(count).keys()]
const order = (number) => ({ key: `order ${number}`, value: 'one book' })

async function connected(options) {
  const producer = kafka.producer({ createPartitioner, ...options })
  await producer.connect()
  return producer
}

async function writeOrders(messages) {
  const producer = await connected({ idempotent: true })
  await producer.send({ topic: 'orders', messages })
  await producer.disconnect()
}

/** Reads a topic with `run`, the options of `consumer.run`, until nothing has come for two seconds. */
async function read(topic, run, options = {}) {
  const consumer = kafka.consumer({ groupId: 'packers', maxWaitTimeInMs: 100, ...options })
  let active = Date.now() + 10_000 // the first record may wait for the group
  const eachMessage = async (payload) => {
    active = Date.now()
    await run.eachMessage(payload, consumer)
    active = Date.now()
  }
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ ...run, eachMessage })
  while (Date.now() < active + 2_000) await sleep(100)
  await consumer.disconnect()
}

const mistakes = {
  /** One replica is enough for an acknowledgement, and it dies before the others have the record. */
  async 'acks-one'() {
    const producer = await connected({ idempotent: !isCareless })
    for (const number of numbers(400)) {
      await producer.send({ topic: 'orders', acks: isCareless ? 1 : -1, messages: [order(number)] })
      await sleep(10)
    }
    await producer.disconnect()
  },

  /** `idempotent` is false unless it is set, and then a record whose answer is lost is written again. */
  async 'lost-answer'() {
    const producer = await connected({ idempotent: !isCareless })
    for (const number of numbers(20)) await producer.send({ topic: 'orders', messages: [order(number)] })
    await producer.disconnect()
  },

  /** Sends that do not wait for each other: one is refused for a moment, and comes behind the others. */
  async 'in-flight'() {
    const producer = await connected()
    await producer.send({ topic: 'orders', messages: [order('before')] })
    const sends = []
    for (const number of numbers(20)) {
      const sent = producer.send({ topic: 'orders', messages: [order(number)] })
      if (!isCareless) await sent
      sends.push(sent)
    }
    await Promise.all(sends)
    await producer.disconnect()
  },

  /** Without `await` the order is done for kafkajs, and its offset committed, before it is packed. */
  async 'commit-first'() {
    await writeOrders(numbers(20).map(order))
    // Not idempotent: if such sends overlap and one is refused, kafkajs gives its sequence number to another, which the broker then drops.
    const producer = await connected()
    const pack = ({ key }) => producer.send({ topic: 'parcels', messages: [{ key, value: 'packed' }] })
    const eachMessage = async ({ message }) => {
      if (isCareless) {
        pack(message).catch((error) => console.error('packing failed:', error.message))
        return
      }
      // An error that kafkajs takes for final would end the consumer.
      await pack(message).catch((error) => { throw new Error(`packing failed: ${error.message}`) })
    }
    await read('orders', { eachMessage })
    await producer.disconnect()
  },

  /** `autoCommit: false`, and no commit. The next start reads everything again. */
  async 'no-commit'() {
    await writeOrders(numbers(20).map(order))
    const eachMessage = async () => {}
    await read('orders', { autoCommit: !isCareless, eachMessage })
  },

  /** A commit during a rebalance is refused. Thrown out of `eachMessage`, that ends the consumer, and kafkajs does not start it again. */
  async 'rebalance'() {
    await writeOrders(numbers(20).map(order))
    const eachMessage = async ({ topic, partition, message }, consumer) => {
      const next = [{ topic, partition, offset: String(Number(message.offset) + 1) }]
      await consumer.commitOffsets(next).catch((error) => {
        if (isCareless) throw error
        console.error('commit failed, but a later commit will cover this offset:', error.message)
      })
    }
    await read('orders', { autoCommit: false, eachMessage })
  },

  /** The promise of a send is the only one who knows that it has failed. */
  async 'ignored-error'() {
    const producer = await connected({ idempotent: true })
    for (const number of numbers(20)) {
      const send = () => producer.send({ topic: 'orders', messages: [order(number)] })
      await send().catch((error) => {
        if (isCareless) return undefined
        console.error('resending after error:', error.message)
        return send()
      })
    }
    await producer.disconnect()
  },

  /** A new `transactionalId` for each start cannot end what the one before has left open. */
  async 'new-id'() {
    let starts = 0
    const id = () => (isCareless ? `billing-${starts++}` : 'billing')
    const start = () => connected({ idempotent: true, maxInFlightRequests: 1, transactionalId: id() })
    let producer = await start()
    for (let number = 0; number < 20;) {
      try {
        const transaction = await producer.transaction()
        await transaction.send({ topic: 'invoices', messages: [{ value: `invoice ${number}` }] })
        await transaction.commit()
        number++
      } catch (error) {
        console.error('commit failed:', error.message)
        await producer.disconnect()
        producer = await start()
      }
    }
    await producer.disconnect()
  },

  /** A letter for each invoice, also for those whose transaction is aborted. */
  async 'read-uncommitted'() {
    const producer = await connected({ idempotent: true, maxInFlightRequests: 1, transactionalId: 'billing' })
    for (const number of numbers(20)) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'invoices', messages: [{ key: `invoice ${number}`, value: 'one book' }] })
      await (number % 5 === 4 ? transaction.abort() : transaction.commit()) // some cards are refused
    }
    await producer.disconnect()
    const writer = await connected({ idempotent: true })
    const eachMessage = async ({ message }) => {
      await writer.send({ topic: 'letters', messages: [{ key: message.key, value: 'dear customer' }] })
    }
    await read('invoices', { eachMessage }, { readUncommitted: isCareless })
    await writer.disconnect()
  },

  /**
   * Attempts that end before a new leader is elected. The one who gives up loses two records: kafkajs gives the next one the same sequence
   * number, and if the first was stored after all, the broker takes the next for its repetition.
   */
  async impatient() {
    const producer = await connected({ idempotent: true, ...(isCareless && { retry: { retries: 2 } }) })
    for (const number of numbers(40)) {
      await producer.send({ topic: 'orders', messages: [order(number)] }).catch((error) => console.error('write failed:', error.message))
      await sleep(20)
    }
    await producer.disconnect()
  },

  /** Who counts in memory begins anew where another process went on. The count belongs to the partition, and is committed with it. */
  async 'own-memory'() {
    const groupId = 'counters'
    const admin = kafka.admin()
    await admin.connect()
    const producer = await connected({ idempotent: true })
    for (const shift of [0, 1]) {
      await writeOrders(numbers(10).map((number) => ({ value: `book ${shift * 10 + number + 1}` })))
      const counts = new Map()
      if (!isCareless) {
        const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: ['orders'] })
        partitions.forEach(({ partition, metadata }) => counts.set(partition, Number(metadata ?? 0)))
      }
      const eachMessage = async ({ topic, partition, message }, consumer) => {
        const count = (counts.get(partition) ?? 0) + 1
        counts.set(partition, count)
        await producer.send({ topic: 'numbered', messages: [{ value: `book ${count}` }] })
        await consumer.commitOffsets([{ topic, partition, offset: String(Number(message.offset) + 1), metadata: String(count) }])
      }
      await read('orders', { autoCommit: false, eachMessage }, { groupId })
    }
    await Promise.all([producer.disconnect(), admin.disconnect()])
  },

  /** `producer.send` writes at once, also while a transaction is open; only `transaction.send` belongs to it. */
  async 'outside-transaction'() {
    const producer = await connected({ maxInFlightRequests: 1, transactionalId: 'billing' })
    for (let number = 0; number < 20;) {
      const transaction = await producer.transaction()
      try {
        await (isCareless ? producer : transaction).send({ topic: 'invoices', messages: [{ key: `sale ${number}`, value: 'one book' }] })
        await transaction.send({ topic: 'ledger', messages: [{ key: `sale ${number}`, value: '20' }] })
        await transaction.commit()
        number++
      } catch (error) {
        console.error('aborted:', error.message)
        await transaction.abort()
      }
    }
    await producer.disconnect()
  },
}

mistakes[mistake]().catch((error) => {
  console.error(error)
  process.exit(1)
})
