-- SPDX-License-Identifier: BSD-2-Clause
-- Wireshark and tshark: the packets of wire.h.
--   tshark -X lua_script:proto/xbd.lua -i eth0 -f 'udp port 7117'
-- Since version 4.4, Wireshark runs no scripts as root: capture as a member of the group wireshark, or to a file.
-- A capture on a sending host may hold several packets in one record, as they are handed to the device.

local xbd = Proto("xbd", "eXpress Block Device")

local HEADER = 64
local SEAL = 36 -- behind a body whose key id has bit 4 set

local types = {
	[1] = "WRITE",
	[2] = "ACK",
	[3] = "READ",
	[4] = "DATA",
	[5] = "REPAIR",
	[6] = "REPAIRED",
	[7] = "STALE",
	[8] = "PROMISE",
	[9] = "PROMISED",
	[10] = "REGIONS",
	[11] = "REGIONS_R",
	[12] = "LIST",
	[13] = "LIST_R",
	[14] = "JOIN",
	[15] = "JOINED",
	[16] = "SYNC",
	[17] = "SYNCED",
	[18] = "ACCEPT",
	[19] = "ACCEPTED",
	[20] = "LEASE",
	[21] = "LEASED",
	[22] = "RELEASE",
	[23] = "RELEASED",
	[24] = "CREATE",
	[25] = "CREATED",
	[26] = "RETIRE",
	[27] = "RETIRED",
	[28] = "INFO",
	[29] = "INFO_R",
	[30] = "KEYS",
	[31] = "KEYS_R",
	[32] = "PING",
	[33] = "PONG",
	[34] = "LEASES",
	[35] = "LEASES_R",
	[36] = "STATE",
	[37] = "STATE_R",
	[38] = "WANT",
	[39] = "WANTED",
	[40] = "PEER",
	[41] = "PEER_R",
	[42] = "COPY",
	[43] = "COPY_R",
	[44] = "BOOK",
	[45] = "BOOK_R",
	[46] = "CUT",
	[47] = "CUT_R",
	[48] = "CUTS",
	[49] = "CUTS_R",
	[50] = "KEEP",
	[51] = "VIEW",
	[52] = "VIEW_R",
	[53] = "PEEK",
	[54] = "PEEK_LIST",
	[55] = "PEEK_REGIONS",
	[56] = "REVISION",
	[57] = "REVISION_R",
}

local statuses = {
	[0] = "OK",
	[1] = "NOSHARD",
	[2] = "NOTSYNCED",
	[3] = "NOSPACE",
	[4] = "IO",
	[5] = "BUSY",
	[6] = "EXISTS",
	[7] = "MOVED",
	[8] = "CONFLICT",
	[9] = "INVALID",
	[10] = "NOTWHOLE",
}

local flags = {
	{ 0x01, "VOTER" },
	{ 0x02, "TRIM" },
	{ 0x04, "ZERO" },
	{ 0x08, "BAD" },
	{ 0x10, "MORE" },
	{ 0x20, "RETRY" },
	{ 0x40, "PARTIAL" },
	{ 0x80, "RECOVER" },
}

local f = {
	type = ProtoField.uint8("xbd.type", "Type", base.DEC, types),
	flags = ProtoField.uint8("xbd.flags", "Flags", base.HEX),
	shard = ProtoField.uint32("xbd.shard", "Shard"),
	epoch = ProtoField.uint32("xbd.epoch", "Epoch"),
	seq = ProtoField.uint64("xbd.seq", "Sequence"),
	block = ProtoField.uint32("xbd.block", "Block"),
	frag = ProtoField.uint8("xbd.frag", "Fragment"),
	nfrag = ProtoField.uint8("xbd.nfrag", "Fragments"),
	len = ProtoField.uint16("xbd.len", "Body length"),
	crc = ProtoField.uint32("xbd.crc", "CRC32C", base.HEX),
	key = ProtoField.uint8("xbd.key", "Key"),
	sender = ProtoField.uint8("xbd.sender", "Sender slot"),
	count = ProtoField.uint16("xbd.count", "Blocks or elements"),
	ver2 = ProtoField.uint64("xbd.ver2", "Second version or window", base.HEX),
	commit = ProtoField.uint64("xbd.commit", "Commit point", base.HEX),
	status = ProtoField.uint8("xbd.status", "Status", base.DEC, statuses),
	stamp = ProtoField.uint64("xbd.stamp", "Stamp", base.HEX),
	tag = ProtoField.uint64("xbd.tag", "Tag", base.HEX),
	head = ProtoField.uint8("xbd.head", "Relay head"),
	targets = ProtoField.uint8("xbd.targets", "Relay target slots", base.HEX),
	level = ProtoField.uint8("xbd.level", "Release level"),
	peer = ProtoField.ipv6("xbd.peer", "Peer address"),
	ack = ProtoField.string("xbd.ack", "Also acknowledged"),
	lease = ProtoField.string("xbd.lease", "Lease"),
	target = ProtoField.ipv6("xbd.target", "Copy target"),
	target_port = ProtoField.uint16("xbd.target_port", "Target port"),
	target_slot = ProtoField.uint8("xbd.target_slot", "Target slot"),
	copy = ProtoField.string("xbd.copy", "Block to copy"),
	body = ProtoField.bytes("xbd.body", "Body"),
	sealed = ProtoField.bytes("xbd.sealed", "Encrypted body"),
	session = ProtoField.bytes("xbd.session", "Sender session"),
	nonce = ProtoField.uint32("xbd.nonce", "Packet number in session"),
}
xbd.fields = f

local short = ProtoExpert.new("xbd.short", "Packet is shorter than the length in its header", expert.group.MALFORMED, expert.severity.ERROR)
xbd.experts = { short }

local function flag_text(value)
	local names = {}
	for _, flag in ipairs(flags) do
		if bit.band(value, flag[1]) ~= 0 then
			names[#names + 1] = flag[2]
		end
	end
	return #names > 0 and " [" .. table.concat(names, ", ") .. "]" or ""
end

-- A version is epoch << 40 | sequence, little endian.
local function version_text(range)
	local v = range:le_uint64()
	return string.format("%s.%s", v:rshift(40), v:band(UInt64.new(0xffffffff, 0xff)))
end

local function further_acks(tree, body)
	for at = 0, body:len() - 16, 16 do
		local block, count = body(at + 8, 4):le_uint(), body(at + 12, 2):le_uint()
		local text = string.format("%s blocks %u+%u", version_text(body(at, 8)), block, count)
		tree:add(f.ack, body(at, 16), text)
	end
end

-- Elements of LEASES, or their answers.
local function leases(tree, body, answers)
	for at = 0, body:len() - 16, 16 do
		local text = string.format("shard %u slot %u ver %s", body(at + 14, 2):le_uint(), body(at + 13, 1):uint(),
			version_text(body(at, 8)))
		if answers then
			local status = body(at + 8, 1):uint()
			text = text .. " " .. (statuses[status] or status)
		end
		tree:add(f.lease, body(at, 16), text)
	end
end

local function copy(tree, body)
	tree:add(f.target, body(0, 16))
	tree:add(f.target_port, body(16, 2))
	tree:add(f.target_slot, body(20, 1))
	for at = 24, body:len() - 16, 16 do
		tree:add(f.copy, body(at, 16), version_text(body(at, 8)) .. " replaces " .. version_text(body(at + 8, 8)))
	end
end

-- One packet at the start of buf. Returns its length and a summary.
local function packet(buf, tree)
	local kind, flag, len = buf(2, 1):uint(), buf(3, 1):uint(), buf(22, 2):le_uint()
	local sealed = len > 0 and bit.band(buf(28, 1):uint(), 4) ~= 0
	local all = HEADER + len + (sealed and SEAL or 0)
	local whole = math.min(all, buf:len())
	local name = types[kind] or string.format("type %u", kind)
	local text = string.format("%s shard %u ver %s block %u+%u%s", name, buf(4, 4):le_uint(),
		version_text(buf(8, 8)), buf(16, 4):le_uint(), buf(30, 2):le_uint(), flag_text(flag))
	local t = tree:add(xbd, buf(0, whole), "xbd " .. text)

	t:add(f.type, buf(2, 1))
	t:add(f.flags, buf(3, 1)):append_text(flag_text(flag))
	t:add_le(f.shard, buf(4, 4))
	t:add(f.epoch, buf(13, 3), buf(13, 3):le_uint())
	t:add(f.seq, buf(8, 5), buf(8, 8):le_uint64():band(UInt64.new(0xffffffff, 0xff)))
	t:add_le(f.block, buf(16, 4))
	t:add(f.frag, buf(20, 1))
	t:add(f.nfrag, buf(21, 1))
	t:add_le(f.len, buf(22, 2))
	t:add_le(f.crc, buf(24, 4))
	t:add(f.key, buf(28, 1))
	t:add(f.sender, buf(29, 1))
	t:add_le(f.count, buf(30, 2))
	t:add_le(f.ver2, buf(32, 8))
	t:add_le(f.commit, buf(40, 8))
	if name == "WRITE" and buf(40, 1):uint() ~= 0 then
		t:add(f.targets, buf(40, 1))
		t:add(f.head, buf(41, 1))
		text = string.format("%s via slot %u", text, buf(41, 1):uint())
	elseif name == "PEER" then
		t:add(f.peer, buf(32, 16))
	elseif name == "PROMISE" then
		t:add(f.level, buf(42, 1))
	elseif name == "PROMISED" then
		t:add(f.level, buf(34, 1))
	end
	t:add(f.status, buf(55, 1))
	t:add(f.stamp, buf(48, 7), buf(48, 8):le_uint64():band(UInt64.new(0xffffffff, 0xffffff)))
	t:add_le(f.tag, buf(56, 8))
	if whole < all then
		t:add_proto_expert_info(short)
	end
	if sealed and whole == all then
		t:add(f.sealed, buf(HEADER, len))
		t:add_le(f.nonce, buf(HEADER + len + 4, 4))
		t:add(f.session, buf(HEADER + len + 8, 12))
	elseif whole > HEADER then
		local body = buf(HEADER, whole - HEADER)
		t:add(f.body, body)
		if name == "ACK" and bit.band(flag, 0x40) == 0 then
			further_acks(t, body)
		elseif name == "LEASES" or name == "LEASES_R" then
			leases(t, body, name == "LEASES_R")
		elseif name == "COPY" and body:len() >= 24 then
			copy(t, body)
		end
	end
	return whole, text
end

function xbd.dissector(buf, info, tree)
	local at, n, text = 0, 0, nil

	if buf:len() < HEADER or buf(0, 1):uint() ~= 0xbd or buf(1, 1):uint() ~= 1 then
		return 0
	end
	info.cols.protocol = "xbd"
	while buf:len() - at >= HEADER and buf(at, 1):uint() == 0xbd do
		local len
		len, text = packet(buf(at):tvb(), tree)
		at, n = at + len, n + 1
	end
	info.cols.info = n > 1 and string.format("%s (%u packets)", text, n) or text
	return at
end

DissectorTable.get("udp.port"):add(7117, xbd)
