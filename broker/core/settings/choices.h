/* SPDX-License-Identifier: Apache-2.0
 *
 * What the choices of some settings mean, for those who need nothing else of them. */
#pragma once

enum disk_io { DISK_IO_AUTO, DISK_IO_URING, DISK_IO_POSIX };
enum acl_mode { ACL_MODE_OFF, ACL_MODE_LOG, ACL_MODE_ENFORCE };
enum encryption { ENCRYPTION_OFF, ENCRYPTION_OPTIONAL, ENCRYPTION_REQUIRED };
enum api_access { API_ACCESS_READ_ONLY, API_ACCESS_RECORDS, API_ACCESS_ALL };
enum metrics_names { METRICS_NAMES_AUTO, METRICS_NAMES_ON, METRICS_NAMES_OFF };
enum log_format { LOG_FORMAT_AUTO, LOG_FORMAT_TEXT, LOG_FORMAT_JSON };
enum log_level { LOG_LEVEL_DEBUG, LOG_LEVEL_INFO, LOG_LEVEL_WARN, LOG_LEVEL_ERROR };
