// Sequelize creates and alters its tables, works with its models, and drops everything.
import assert from "node:assert/strict";
import { DataTypes, Op, Sequelize, Transaction, UniqueConstraintError } from "sequelize";

const { PGHOST: host, PGPORT: port, PGUSER: username, PGDATABASE: database } = process.env;
const db = new Sequelize({ dialect: "postgres", host, port, username, database, logging: false });
const User = db.define(
  "user",
  {
    name: { type: DataTypes.STRING, allowNull: false, unique: true },
    role: { type: DataTypes.ENUM("admin", "member"), defaultValue: "member" },
    tags: DataTypes.ARRAY(DataTypes.TEXT),
    profile: DataTypes.JSONB,
    active: DataTypes.RANGE(DataTypes.DATE),
    balance: { type: DataTypes.DECIMAL(10, 2), defaultValue: 0, comment: "in euros" },
  },
  { paranoid: true, indexes: [{ fields: ["profile"], using: "gin", operator: "jsonb_path_ops" }] },
);
const Post = db.define("post", {
  id: { type: DataTypes.UUID, defaultValue: DataTypes.UUIDV4, primaryKey: true },
  title: DataTypes.TEXT,
});
const Topic = db.define("topic", { name: DataTypes.STRING });
User.hasMany(Post, { onDelete: "CASCADE" });
Post.belongsTo(User);
Post.belongsToMany(Topic, { through: "post_topics" });
await db.sync({ force: true });
await db.sync({ alter: true });

const year = [new Date("2024-01-01Z"), new Date("2025-01-01Z")];
const first = await User.create(
  { name: "first", tags: ["a", "b"], profile: { plan: { seats: 3 } }, active: year, posts: [{ title: "Hello" }] },
  { include: Post },
);
await first.posts[0].createTopic({ name: "greetings" });
await User.bulkCreate([{ name: "second", role: "admin" }, { name: "third" }]);
await assert.rejects(User.create({ name: "first" }), UniqueConstraintError);

// findOrCreate defines a function in pg_temp that catches the unique violation.
assert.equal((await User.findOrCreate({ where: { name: "fourth" } }))[1], true);
assert.equal((await User.findOrCreate({ where: { name: "fourth" } }))[1], false);
const racers = await Promise.all([1, 2, 3].map(() => User.findOrCreate({ where: { name: "fifth" } })));
assert.equal(racers.filter(([, created]) => created).length, 1);
await User.upsert({ name: "third", balance: 5 });
await first.increment("balance", { by: 2.5 });
assert.equal(await User.sum("balance"), 7.5);

for (const where of [
  { tags: { [Op.overlap]: ["b", "c"] } },
  { profile: { [Op.contains]: { plan: { seats: 3 } } } },
  { "profile.plan.seats": { [Op.gt]: 2 } },
  { active: { [Op.contains]: new Date("2024-06-01Z") } },
  { name: { [Op.iLike]: "FIR%" } },
]) {
  const found = await User.findAll({ where, include: { model: Post, include: Topic }, limit: 5 });
  assert.deepEqual(
    found.map((user) => [user.name, user.active[1].value, user.posts[0].topics[0].name]),
    [["first", year[1], "greetings"]],
  );
}

await db.transaction({ isolationLevel: Transaction.ISOLATION_LEVELS.SERIALIZABLE }, async (transaction) => {
  const user = await User.findOne({ where: { name: "second" }, lock: true, skipLocked: true, transaction });
  await user.destroy({ transaction });
  const nested = db.transaction({ transaction }, (inner) => User.create({ name: "third" }, { transaction: inner }));
  await assert.rejects(nested, UniqueConstraintError);
});
assert.deepEqual([await User.count(), await User.count({ paranoid: false })], [4, 5]);
await first.destroy({ force: true });
assert.equal(await Post.count(), 0);

const schema = db.getQueryInterface();
await schema.addColumn("posts", "state", { type: DataTypes.ENUM("draft", "public"), defaultValue: "draft" });
await schema.renameColumn("posts", "title", "headline");
await schema.changeColumn("posts", "headline", { type: DataTypes.STRING(80), allowNull: false });
const columns = await schema.describeTable("posts");
assert.deepEqual([columns.headline.type, columns.state.special], ["CHARACTER VARYING(80)", ["draft", "public"]]);
assert.deepEqual(
  (await schema.getForeignKeyReferencesForTable("posts")).map((key) => key.referencedTableName),
  ["users"],
);

await db.drop({});
await schema.dropAllEnums();
assert.deepEqual(await schema.showAllTables(), []);
await db.close();
console.log("ok");
