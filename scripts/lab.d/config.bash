# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The lab's settings. xbd.conf holds paths and the options of `up`. Scripts edit it line by line, so the
# packaged settings are added to a copy.

write_config() {
	local meta=$state/meta etcd=''
	[ "$records" = file ] || etcd=$(etcd_settings)
	[ "$records" != etcd ] || meta=etcd:$(etcd_urls)
	cat >"$state/xbd.conf" <<-END
		run_dir = "$state/run";
		meta = "$meta";
		key_file = "$state/key"; $all_set $etcd
		node = { transport = "$transport"; };
		export = { $export_set };
	END
}

# Set $config to a file with the text of xbd.conf and the packaged settings that it does not override.
add_packaged_settings() {
	local own text setting
	own=$(<"$state/xbd.conf")
	text=$own config=$state/xbd.conf
	read_packaged_settings
	for setting in "${packaged[@]}"; do
		[[ $setting = export.* ]] || die "the lab passes packaged settings only to exports and commands: $setting"
		setting=${setting#*.}
		[[ $own =~ [^a-z_]${setting%% *}\ *= ]] || text=${text/export = \{/"export = { $setting"}
	done
	[ "$text" != "$own" ] || return 0
	config=$state/packaged.conf
	printf '%s\n' "$text" >"$config.$$"
	mv "$config.$$" "$config"
}
